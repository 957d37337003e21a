// One change: what it will do, why, and how far it has got. README.md describes its `deed`.
import { ask, newId, optional, pause, pauseUntilSeen, status } from "./api.js";
import { offerLogin, principal } from "./login.js";
import { actions, button, soft } from "./parts.js";
import { h, show } from "./view.js";
import { capital, who } from "./words.js";

const ANSWER_MS = 3000;
const AGAIN_MS = 700;
const ALONE_MS = 2000;

const dialog = document.querySelector("dialog");
const closer = text => button(text, () => dialog.close());
// False without any answer, too.
const certain = error => error.status < 500 && ![408, 429].includes(error.status);

let current = null;

class Sheet {
  constructor(deed) {
    this.deed = deed;
    this.fields = deed.fields ?? [{ name: "reason", label: "Why? It goes on record.", value: deed.why }];
    this.draftKey = `draft ${principal} ${deed.draft ?? deed.path}`;
    this.draft = JSON.parse(sessionStorage[this.draftKey] ?? "{}");
    this.values = Object.fromEntries(
      this.fields.map(field => [
        field.name,
        (field.isForgotten ? null : this.draft[field.name]) ?? field.value ?? "",
      ]),
    );
    this.step = null;
  }

  /** The tab's storage outlives the sheet, a reload and a new login. Logging out clears it. */
  keep(values) {
    sessionStorage[this.draftKey] = JSON.stringify(Object.assign(this.draft, values));
  }

  /** False once it was closed: what it still waits for must not draw into the next one. */
  get lives() {
    return current === this && dialog.open;
  }

  show(step, title, children, submit) {
    if (!this.lives) return;
    const begins = step !== this.step;
    if (begins) dialog.replaceChildren();
    show(dialog, [
      h(
        "form",
        { on: { submit } },
        this.deed.environment && h("p", { class: "tag place" }, this.deed.environment),
        h("h1", { id: "sheet-title", tabindex: -1, "aria-live": "polite" }, title),
        children,
      ),
    ]);
    if (begins) dialog.querySelector("h1").focus();
    this.step = step;
  }

  /** @param blank  stands in for what hasn't been typed yet */
  body(blank) {
    const value = ({ name, optional: free }) => this.values[name] || (free ? undefined : blank);
    const typed = this.fields.map(field => [field.name, field.list ? [value(field)] : value(field)]);
    return { ...Object.fromEntries(typed), ...this.deed.body };
  }

  /** @param agreed  the preview that somebody has agreed to, and that may not hold any more */
  async preview(agreed) {
    const { method = "POST", path, told, look, words, alone } = this.deed;
    if (told) return this.confirm(told);
    if (alone && !status.quorum) return sheet(alone);
    this.show("preview", "Looking up what would happen", actions(closer("Do nothing")));
    const preview = {
      ...(await optional(
        look
          ? look()
          : ask("POST", "/v1/preview", { body: { method, path, body: this.body("not typed yet") } }),
      )),
      ...words,
    };
    if (!this.lives) return;
    if (preview.error?.status === 401) return this.awaitLogin(false).then(() => this.lives && this.preview());
    if (preview.error && alone && !certain(preview.error)) return sheet(alone);
    if (preview.error)
      return this.refuse(
        preview.error,
        button("Try again", () => this.preview()),
      );
    const already = await this.deed.follow?.().catch(() => null);
    if (already) return this.follow(`${capital(who(already.by))} was faster.`);
    if (preview.allowed === false) return this.refuse({ message: preview.refusal, code: preview.code });
    if (agreed && ["title", "text", "deed"].every(part => agreed[part] === preview[part]))
      return this.send(preview);
    this.confirm(
      preview,
      agreed && "Something has changed meanwhile, and nothing was done. This is how it is now:",
    );
  }

  confirm(preview, note) {
    const { guard, exposes, next, second, environment } = this.deed,
      cluster = status.cluster ?? location.host;
    const submit = ({ target: { elements } }) => {
      for (const { name } of this.fields) this.values[name] = elements[name].value.trim();
      if (next) return this.proceed(preview);
      // Without a token, nothing holds the change to what was told: look once more.
      if (preview.token || this.deed.told || this.deed.look) this.send(preview);
      else this.preview(preview);
    };
    const compare = ({ target }) =>
      target.setCustomValidity(target.value.trim() === guard ? "" : `Type ${guard}`);
    const on = { input: ({ target }) => this.keep({ [target.name]: target.value }) };
    const field = ({ name, label, optional: free, long, choices }) =>
      h(
        "label",
        { "data-id": name },
        label,
        choices
          ? h(
              "select",
              { name, on, required: true },
              choices.map(([value, text]) =>
                h("option", { value, selected: value === this.values[name] }, text),
              ),
            )
          : long
            ? h("textarea", { name, on, required: !free, rows: 3 }, this.values[name])
            : h("input", { name, on, required: !free, autocomplete: "off", value: this.values[name] }),
      );
    this.show(
      "confirm",
      preview.title,
      [
        note && h("p", { role: "alert" }, note),
        h("p", null, preview.text),
        preview.reversible === false && soft("This can't be undone."),
        this.fields.map(field),
        guard &&
          h(
            "label",
            null,
            `This skips a guard. To continue, type ${guard}`,
            h("input", {
              name: "guard",
              required: true,
              autocomplete: "off",
              autocapitalize: "none",
              on: { input: compare },
            }),
          ),
        actions(
          h(
            "button",
            { class: exposes ? "exposes" : "safer" },
            next
              ? "Show what would happen"
              : `${preview.deed} in ${environment ? `${environment} of ${cluster}` : cluster}`,
          ),
          second && button(second.label, () => sheet(second.deed), "exposes"),
          closer("Do nothing"),
        ),
      ],
      submit,
    );
  }

  proceed(preview) {
    try {
      sheet({ ...this.deed.next(this.values), draft: this.deed.draft });
    } catch (error) {
      this.confirm(preview, `That value can't be used: ${error.message}`);
    }
  }

  /**
   * Sends it until the outcome is known. Under one key it happens once, however often it arrives, unless the
   * deed `repeats`.
   */
  async send(preview) {
    // A note whose outcome was unknown when the sheet closed is sent under the same key, so that it isn't
    // written twice.
    const body = { ...this.body(), ...preview.body },
      text = JSON.stringify(body);
    const key =
      this.deed.told && this.deed.fields && this.draft.unsure?.text === text
        ? this.draft.unsure.key
        : newId();
    this.keep({ unsure: { text, key } });
    const headers = { "Idempotency-Key": key, ...(preview.token && { "X-Autonomy-Preview": preview.token }) };
    const { repeats = "It can't happen twice" } = this.deed;
    const began = Date.now();
    this.show("send", "Asking the cluster");
    for (let tries = 0; this.lives; tries++) {
      const answer = await optional(
          ask(this.deed.method ?? "POST", this.deed.path, { body, headers, ms: ANSWER_MS }),
        ),
        { error } = answer;
      if (!error || error.code === "approval_pending") delete sessionStorage[this.draftKey];
      if (!error) return this.finish(answer);
      if (error.code === "approval_pending")
        return this.show("end", "It waits for a second person", [
          h("p", null, error.message),
          actions(closer("Close")),
        ]);
      if (error.code === "preview_stale") return this.preview(preview);
      if (error.status === 401) {
        await this.awaitLogin(tries > 0);
        if (tries === 0) return this.lives && this.preview();
        continue;
      }
      // This, and a proxy's refusals, say nothing of the tries before.
      const keptOut = tries > 0 && (error.status === 403 || !error.code);
      if (certain(error) && !keptOut)
        return this.refuse(
          error,
          button("Back", () => this.preview()),
        );
      const { alone } = this.deed;
      if (alone && Date.now() - began > ALONE_MS && (await alone.helps().catch(() => false)) && this.lives)
        return this.sendAlone();
      this.show("unknown", "Not known yet whether it happened", [
        h(
          "p",
          null,
          `Asking again. ${repeats}, and it may still happen if you close this. What you typed is kept.`,
        ),
        soft(error.message),
        actions(closer("Close")),
      ]);
      await pause(AGAIN_MS);
    }
  }

  /** The cluster has taken too long, so this node does it alone. */
  sendAlone() {
    this.deed = this.deed.alone;
    return this.send(this.deed.told);
  }

  /** @param sent  an earlier try may have arrived */
  awaitLogin(sent) {
    const next = sent
      ? "the sheet asks again. The change may still happen if you close this."
      : "you can confirm it here, with what you have typed.";
    return new Promise(
      resume =>
        this.lives &&
        this.show("login", sent ? "Not known yet whether it happened" : "Nothing has changed", [
          h("p", null, `Your login has expired, or was revoked. Once you have logged in again, ${next}`),
          actions(offerLogin(resume), closer("Close")),
        ]),
    );
  }

  refuse({ message, code }, again) {
    this.keep({ unsure: null });
    const { instead } = this.deed,
      other = instead && instead.code === code && button(instead.label, () => sheet(instead.deed), "exposes");
    this.show("refused", "Nothing has changed", [
      h("p", null, capital(message)),
      actions(closer("Close"), again, other),
    ]);
  }

  finish(answer) {
    const { done = "Done", follow } = this.deed,
      note = answer.audit_seq ? `On record as number ${answer.audit_seq}.` : "";
    if (typeof done === "function") {
      if (!this.lives) return;
      location.hash = done(answer);
      return dialog.close();
    }
    this.show("end", done, [soft(note), actions(closer("Close"))]);
    if (follow) this.follow(note);
  }

  async follow(note) {
    while (this.lives) {
      const progress = await optional(this.deed.follow()),
        { title, value, max, more, error } = progress ?? {};
      const bar = max > 0 && h("progress", { value, max, "aria-labelledby": "sheet-title" });
      if (progress)
        this.show("end", error ? "It was carried out. How far it has got is not known" : title, [
          soft(note),
          bar,
          more,
          actions(closer("Close")),
        ]);
      if (value >= max) return;
      await pauseUntilSeen(AGAIN_MS);
    }
  }
}

export function sheet(deed) {
  current = new Sheet(deed);
  if (!dialog.open) dialog.showModal();
  current.preview();
}

addEventListener("hashchange", () => dialog.close());
