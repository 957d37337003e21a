// One flag: its value in each environment, its history, and changing it.
import { now, optional, path, read } from "./api.js";
import { conditionRow, readAttention } from "./conditions.js";
import { readEnvironments, within } from "./environments.js";
import { because, findBlame } from "./flags.js";
import { button, card, command, facts, linkTo, row, rows, section, verdict } from "./parts.js";
import { history, readHistory } from "./record.js";
import { undoFlag } from "./remedies.js";
import { sheet } from "./sheet.js";
import { stairs } from "./stairs.js";
import { h } from "./view.js";
import { brief, duration, ms, when } from "./words.js";

/**
 * @typedef {object} Value  a flag in one environment
 * @property {import("./environments.js").Environment} environment
 * @property {Record<string, any>} flag  as GET /v1/flags/{key} answers there
 * @property {Record<string, any>} [staged]  the progress of its staged change
 * @property {number} changedMs  when its last change was made; 0: it has had none of its own
 */

const EXTRAS_MS = 1500;
const PROVE_SECONDS = [300, 60, 1800]; // the first is the default, as on the command line

/** @param {string} type @param {string} text */
function parseValue(type, text) {
  if (type === "string") return text;
  return JSON.parse(text, (_, value) => {
    if (Number.isInteger(value) && !Number.isSafeInteger(value))
      throw new Error("A browser would round a number this large. Use the command line.");
    return value;
  });
}

/** @param {Value} where @param {Record<string, string>} typed */
function planChange({ flag: { key, type }, environment }, { value: text, pace }) {
  const value = parseValue(type, text),
    seconds = Number(pace),
    { scope, suffix } = environment;
  const common = { environment: environment.name, exposes: true };
  const direct = {
    ...common,
    method: "PUT",
    path: path`/v1/flags/${key}`,
    draft: `flag ${key}`,
    body: { value, scope },
    guard: key,
    done: `${key} is set${within(environment)}`,
  };
  return seconds === 0
    ? direct
    : {
        ...common,
        path: "/v1/flag-releases",
        body: { changes: [{ key, value }], scope, guard: { prove_seconds: seconds } },
        instead: { code: "invalid_field", label: "Set it everywhere at once…", deed: direct },
        done: (/** @type {{plan_id?: string}} */ { plan_id: id }) =>
          linkTo(id ? `rollout/${id}` : `flag/${key}${suffix}`),
        words: {
          title: `Change ${key} to ${brief(value)}${within(environment)}, in stages?`,
          deed: "Start the change",
          text:
            `A canary gets it first. Each stage must stay healthy for ` +
            `${duration(seconds * 1000)}, and a change that does harm is rolled back automatically.`,
        },
      };
}

/**
 * Among several environments none is chosen beforehand, so that no slip changes production.
 * @param {Value[]} offered
 */
function change(offered) {
  const [{ flag, environment }] = offered,
    isOne = offered.length === 1;
  const stored = flag.stored ?? flag.default,
    isBool = flag.type === "bool";
  const fields = [
    ...(isOne
      ? []
      : [
          {
            name: "environment",
            label: "Environment",
            isForgotten: true,
            choices: [["", "Choose one"], ...offered.map(({ environment: { name } }) => [name, name])],
          },
        ]),
    {
      name: "value",
      label: `New value (${flag.type})`,
      value: flag.type === "string" ? stored : JSON.stringify(isBool ? !stored : stored),
      optional: flag.type === "string",
      long: flag.type === "object" || /\n/.test(stored),
      choices: isBool && [
        ["true", "true"],
        ["false", "false"],
      ],
    },
    {
      name: "pace",
      label: "How",
      isForgotten: true,
      choices: [
        ...PROVE_SECONDS.map(seconds => [String(seconds), `In stages of ${duration(seconds * 1000)}`]),
        ["0", "Everywhere at once"],
      ],
    },
  ];
  const next = (/** @type {Record<string, string>} */ typed) =>
    planChange(offered.find(one => one.environment.name === typed.environment) ?? offered[0], typed);
  sheet({
    draft: `flag ${flag.key}${isOne ? environment.suffix : " anywhere"}`,
    fields,
    next,
    told: { title: `Change ${flag.key}${isOne ? within(environment) : ""}` },
  });
}

/** @param {Value} value */
const nameOf = ({ flag, environment }) => flag.key + environment.suffix;

/**
 * An environment that follows production shows the time of production's change.
 * @param {Value} value
 * @param {Value} production
 */
function findChangeMs({ flag, environment, staged }, production) {
  if (flag.staged_by) return staged?.summary?.start_at ? ms(staged.summary.start_at) : now();
  const isOwn = environment.suffix
    ? !flag.follows || flag.changed_at !== production.flag.changed_at
    : flag.version > 1;
  return isOwn && flag.changed_at ? ms(flag.changed_at) : 0;
}

/** @param {Value} value */
const environmentRow = value =>
  row({
    id: value.environment.name,
    mark: value.flag.switch ? "held" : value.staged && "going",
    text: [`In ${value.environment.name} it is `, h("code", null, brief(value.flag.value))],
    detail: [
      "That is ",
      because(value.flag, value.staged?.summary),
      ".",
      value.changedMs > 0 && !value.staged && ` It was changed ${when(value.flag.changed_at)}.`,
    ],
    action: [
      value.changedMs > 0 &&
        button(`Undo${within(value.environment)}…`, () => undoFlag(nameOf(value)), "small"),
      button(`Change${within(value.environment)}…`, () => change([value]), "small exposes"),
    ],
  });

/** A staged change is on record under its plan. @param {Value[]} values */
async function readChanges(values) {
  const names = values.map(nameOf);
  const [staged, ...own] = await Promise.all([
    readHistory({ event_type: "rollout.flag.staged", find: `flag ${values[0].flag.key}`.slice(0, 128) }),
    ...names.map(resource => readHistory({ resource, category: "flags" })),
  ]);
  /** @type {{seq: number}[]} */
  const items = [
    ...own.flatMap(page => page.items),
    ...staged.items.filter((/** @type {any} */ record) => names.includes(record.fields.flag)),
  ];
  return {
    next_cursor: [staged, ...own].some(page => page.next_cursor),
    items: items.sort((a, b) => b.seq - a.seq),
  };
}

/**
 * @param {string} key
 * @param {import("./environments.js").Environment} environment
 * @return {Promise<Value>}
 */
async function readValue(key, environment) {
  const flag = await read(path`/v1/flags/${key}`, { scope: environment.labels });
  return {
    environment,
    flag,
    changedMs: 0,
    staged: flag.staged_by && (await optional(read(path`/v1/releases/${flag.staged_by}`))),
  };
}

/** @param {Value} value */
function aboutCard({ flag, environment }) {
  const word = flag.key.includes(" ") ? `'${flag.key}'` : flag.key;
  const whole = (/** @type {unknown} */ value) =>
    value != null && h("pre", null, JSON.stringify(value, null, 1));
  return section(
    `About it${within(environment)}`,
    facts([
      ["What for", flag.description],
      ["Type", flag.type],
      ["Set to", whole(flag.stored)],
      ["Default", whole(flag.default)],
      ["Safe value", whole(flag.safe)],
      ["Needs", whole(flag.definition?.needs)],
      ["Targeting", whole(flag.definition?.targeting)],
    ]),
    command(`autonomy flags get ${word}${environment.labels && ` --labels ${environment.labels}`}`),
  );
}

/**
 * @param {unknown} _
 * @param {string} name  its key; with "@" and an environment, the heading and its buttons are about that one
 */
export async function flag(_, name) {
  const [key, named] = name.split("@");
  const asked = optional(readAttention(EXTRAS_MS));
  const environments = await readEnvironments();
  /** @type {Value[]} */
  const values = await Promise.all(environments.map(one => readValue(key, one)));
  for (const one of values) one.changedMs = findChangeMs(one, values[0]);
  const meant = values.filter(one => !named || one.environment.name === named),
    [first] = meant;
  if (!first) throw Object.assign(new Error(`There is no environment ${named}.`), { status: 404 });
  const last = meant.reduce((newest, one) => (one.changedMs > newest.changedMs ? one : newest));
  const blame = findBlame(key, await asked),
    suspect = meant.find(one => nameOf(one) === blame?.undo_flag);
  const staged = values.flatMap(one => one.staged ?? []);
  return [
    verdict({
      text: `${key} is ${brief(first.flag.value)}${within(first.environment)}`,
      mark: suspect ? "harm" : first.flag.switch ? "held" : first.staged && "going",
      crumbs: [h("a", { href: "#/flags" }, "Flags"), ` / ${key}`],
      detail: ["That is ", because(first.flag, first.staged?.summary), "."],
      buttons: [
        last.changedMs > 0 &&
          button(
            "Undo the last change…",
            () => undoFlag(nameOf(suspect ?? last), suspect && blame.suspects),
            (suspect || last.staged) && "safer",
          ),
        button("Change…", () => change(meant), "exposes"),
      ],
    }),
    blame && card("Its last change is a suspect", {}, rows([conditionRow(blame, !suspect)])),
    values.length > 1 && card("Environments", {}, rows(values.map(environmentRow))),
    staged.length > 0 &&
      card(
        "Under way",
        {},
        stairs({
          error: staged.find(one => one.error)?.error,
          items: staged.map(one => one.summary),
          total: staged.length,
        }),
      ),
    h(
      "div",
      { class: "split", "data-id": "flag" },
      history(await optional(readChanges(values)), { find: key }),
      aboutCard(first),
    ),
  ];
}
