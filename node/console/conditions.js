// A condition of /v1/attention as a row. Every screen uses this one, so that none knows less than `autonomy
// status`.
import { read } from "./api.js";
import { button, commands, linkTo, row } from "./parts.js";
import { planOf, rollBack, undoFlagButton, undoSettingsButton } from "./remedies.js";
import { failedHosts, readChange } from "./settings.js";
import { sentence } from "./stairs.js";
import { when } from "./words.js";

/**
 * @typedef {object} Condition
 * @property {string} id
 * @property {string} rank
 * @property {string} subject
 * @property {string} text
 * @property {string} detail
 * @property {string | null} [since]
 * @property {string | null} [suspects]
 * @property {string} [artifact]
 * @property {string[]} [remedies]
 * @property {boolean} [undo]
 * @property {string} [undo_flag]
 * @property {import("./remedies.js").SettingsUndo} [undo_settings]
 * @property {string} [restart_id]
 * @property {import("./settings.js").Change} [change]  the one with that id
 */

const CHANGES_MAX = 4; // whose failed hosts are read

/** @param {number} [ms] */
export async function readAttention(ms) {
  const attention = await read("/v1/attention", {}, ms);
  /** @type {Condition[]} */
  const stopped = attention.items.filter((/** @type {Condition} */ item) => item.restart_id);
  await Promise.all(
    stopped.slice(0, CHANGES_MAX).map(async item => {
      item.change = await readChange(item.artifact ?? "", { restart_id: item.restart_id });
    }),
  );
  return attention;
}

/** Why, and since when. @param {Condition} item */
export const explain = ({ detail, suspects, since }) =>
  [detail, suspects, since && `It began ${when(since)}.`].filter(Boolean).join(" ");

/** What has failed where, and the commands that help. @param {Condition} item */
export const advice = ({ change, remedies = [], undo_flag: flag }) => [
  change && failedHosts(change),
  commands([
    ...remedies,
    ...(flag ? [`take the flag back: autonomy flags undo ${flag} --reason REASON`] : []),
  ]),
];

/** The way back, if there is one. @param {Condition} item */
export function undoButton(item) {
  const why = sentence(item);
  if (item.undo_flag) return undoFlagButton(item.undo_flag, why);
  if (item.undo_settings) return undoSettingsButton(item.undo_settings, why, item.rank === "harm");
  return item.undo && button("Roll back…", () => rollBack(planOf(item), why), "safer");
}

/** @param {Condition} item @param {boolean} [offers]  false: the screen has its button already */
export const conditionRow = (item, offers = true) =>
  row({
    id: item.id,
    mark: item.rank,
    href: linkTo(item.id),
    text: sentence(item),
    detail: explain(item),
    more: advice(item),
    action: offers && undoButton(item),
  });
