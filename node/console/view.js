// Builds elements from data, and changes the page as little as it can. Whatever comes from outside enters as
// text.

// So long a row that has moved takes no click: the finger was meant for what stood there.
const SETTLE_MS = 400;

const present = children => children.flat(Infinity).filter(child => child || child === 0);

function fill(element, attributes, children) {
  for (const [key, value] of Object.entries(attributes ?? {})) {
    if (key === "on") element.handlers = value;
    else if (value != null && value !== false) element.setAttribute(key, value === true ? "" : value);
  }
  element.append(...present(children));
  return element;
}

/**
 * An element. `attributes.on` has its handlers by event; children that are null, false or "" are left out.
 */
export const h = (name, attributes, ...children) => fill(document.createElement(name), attributes, children);
export const svg = (name, attributes, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", name), attributes, children);

const idOf = node => node.dataset?.id;

function patch(old, fresh) {
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== fresh.data) old.data = fresh.data;
    return;
  }
  for (const name of old.getAttributeNames()) {
    // What somebody has unfolded stays so.
    if (!fresh.hasAttribute(name) && name !== "open") old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  old.handlers = fresh.handlers;
  const { value } = fresh;
  show(old, [...fresh.childNodes]);
  // It follows the address.
  if (old.hasAttribute("data-filter") && old !== document.activeElement) old.value = value;
}

/**
 * Makes these the children of `parent`. What has a data-id keeps its element, and with it the focus and what
 * was typed.
 */
export function show(parent, children) {
  const fresh = present(children),
    staying = new Set(fresh.map(idOf)),
    known = new Map();
  for (const child of [...parent.children].filter(idOf)) {
    if (staying.has(idOf(child))) known.set(idOf(child), child);
    else child.remove();
  }
  let at = parent.firstChild;
  for (const node of fresh) {
    while (known.has(idOf(node)) && !idOf(at)) at = removed(at);
    const old = idOf(node) ? known.get(idOf(node)) : at && !idOf(at) && at;
    known.delete(idOf(node));
    if (old?.nodeName !== node.nodeName) {
      parent.insertBefore(node, at);
      continue;
    }
    patch(old, node);
    if (old === at) at = at.nextSibling;
    else parent.insertBefore(old, at);
  }
  while (at) at = removed(at);
}

/** @return what stood behind it */
function removed(node) {
  const next = node.nextSibling;
  node.remove();
  return next;
}

/** Shows a newer state of the same screen. */
export function update(parent, children) {
  const places = () =>
    new Map([...parent.querySelectorAll("li, tr")].map(row => [row, row.getBoundingClientRect().top]));
  const before = places(),
    focused = document.activeElement;
  show(parent, children);
  for (const [row, top] of places()) {
    if (before.get(row) !== top) row.movedAt = performance.now();
  }
  if (focused !== document.activeElement && focused.isConnected) focused.focus({ preventScroll: true });
}

// One listener for all, so that an element can take another's handlers.
for (const type of ["click", "submit", "input"]) {
  document.addEventListener(type, event => {
    const byPointer = type === "click" && event.detail > 0;
    const tooSoon = byPointer && performance.now() - event.target.closest("li, tr")?.movedAt < SETTLE_MS;
    if (tooSoon || type === "submit") event.preventDefault();
    if (!tooSoon)
      event
        .composedPath()
        .find(node => node.handlers?.[type])
        ?.handlers[type](event);
  });
}
