// The dashboard's two views of the class: their columns, and each learner's cells.

import { element, incomeChart, meter, withoutBackticks } from "./dom.js";

/**
 * @import { Attempts, ClassState, Counts, Learner, Lesson } from "./api.js"
 * @typedef {{title: string, legend: string, headings: HTMLElement[], cells: (learner: Learner) => HTMLElement[]}} View
 */

/** @param {ClassState} state @returns {View} */
export function lessonView(state) {
  const hasShifts = state.learners.some(({ night }) => night);
  const core = state.exercises.filter((id) => !state.about[id].extra);
  const optional = state.exercises.filter((id) => state.about[id].extra);
  return {
    title: state.lesson,
    legend:
      "✓ solved · ✗3 three failed checks · → skipped by a move, which filled in the solution · " +
      "Yellow: five failed checks or hints, ten idle minutes while the class worked, or a problem",
    headings: [
      ...core.map((id) => exerciseHeading(state, id)),
      element("th", "optional-column", "Optional"),
      element("th", "status-column", "Right now"),
      element("th", "time-column", "Activity"),
      ...(hasShifts ? [element("th", "text-column", "Income per minute")] : []),
    ],
    cells: (learner) => [
      ...core.map((id) => attemptsCell(learner.tries[id])),
      optionalCell(learner, optional),
      statusCell(learner, state.lesson.slice(0, 2), core),
      activityCell(learner),
      ...(hasShifts ? [shiftCell(learner)] : []),
    ],
  };
}

/** @param {ClassState} state @param {Lesson[]} lessons @returns {View} */
export function dayView({ learners }, lessons) {
  const begun = lessons.filter(({ number }) => learners.some((each) => each.day[number] || each.in === number));
  const headings = begun.map(({ number, title }) => {
    const done = learners.filter(({ day }) => day[number]?.done).length;
    const lines = [element("div", "strong", `${number} ${title}`), meter(done, learners.length)];
    return element("th", "", ...lines, element("div", "", `${done} of ${learners.length} finished`));
  });
  return {
    title: "The whole day",
    legend:
      "2 of 3: core exercises solved · ✓ finished · ▸ is in this lesson now · collected: you can download their notebook",
    headings: [...headings, element("th", "time-column", "Activity")],
    cells: (learner) => [
      ...begun.map((lesson) => countsCell(learner.day[lesson.number], lesson, learner.in === lesson.number)),
      activityCell(learner),
    ],
  };
}

/** @param {ClassState} state @param {string} id */
function exerciseHeading({ about, learners }, id) {
  const { title } = about[id];
  const attempts = learners.flatMap(({ tries }) => tries[id] ?? []);
  const solved = attempts.filter(({ passed }) => passed).length;
  /** @type {Map<string, number>} */
  const mistakes = new Map();
  for (const { mistake } of attempts) if (mistake) mistakes.set(mistake, (mistakes.get(mistake) ?? 0) + 1);
  const [mistake, count] = [...mistakes].sort(([, first], [, second]) => second - first)[0] ?? [];
  const common = mistake ? `${count} had “${mistake.replaceAll("-", " ")}”` : "";
  const heading = element(
    "th",
    "",
    element("div", "strong title", `${id} ${title}`),
    meter(solved, learners.length),
    element("div", "", `${solved} of ${learners.length}`),
    element("div", "wrong", common),
  );
  heading.title = `${id} ${title}${common && `. Most common mistake: ${common}`}`;
  return heading;
}

/** @param {Learner} learner @param {string[]} ids */
function optionalCell({ tries }, ids) {
  const solved = ids.filter((id) => tries[id]?.passed);
  const cell = element("td", "idle", solved.length ? `${solved.length} of ${ids.length}` : "·");
  cell.title = solved.join(", ");
  return cell;
}

/** @param {Attempts | undefined} attempts */
function attemptsCell(attempts) {
  if (attempts?.passed) return element("td", "right", "✓");
  if (attempts?.filled) return element("td", "idle", "→");
  const hints = attempts?.hints ? `${attempts.hints} hint${attempts.hints > 1 ? "s" : ""}` : "";
  if (attempts?.failed) return element("td", "wrong", `✗${attempts.failed} `, element("span", "idle", hints));
  return element("td", "idle", hints || "·");
}

/** @param {Learner} learner @param {string} lesson @param {string[]} core */
function statusCell(learner, lesson, core) {
  const last = learner.tries[learner.at];
  const notes = [
    learner.help && `asks for help with ${learner.help}`,
    learner.problem,
    learner.movingTo
      ? `on the way to ${learner.movingTo}`
      : learner.offer && `hasn't gone to ${learner.offer.goal} yet`,
  ].flatMap((note) => (note ? [element("b", "", note)] : []));
  let text = last?.seen && !last.passed ? `${learner.at}: ${withoutBackticks(last.seen)}` : "";
  const open = core.find((id) => !learner.tries[id]?.passed && !learner.tries[id]?.filled);
  if (!text && open) text = `next is ${open}`;
  if (learner.in && learner.in !== lesson) text = `in lesson ${learner.in}`;
  const cell = element("td", "", ...notes, learner.done ? element("span", "right", "finished") : text);
  cell.title = [...cell.childNodes].map((node) => node.textContent).join("\n");
  return cell;
}

/** @param {Learner} learner */
function activityCell({ online, activity }) {
  return element("td", "idle", online ? activity : `offline, ${activity}`);
}

/** @param {Learner} learner */
function shiftCell({ night }) {
  if (!night) return element("td", "");
  const text = ` $${night.earned.toLocaleString("en")} · ${night.fixed} of ${night.of} fixed`;
  return element("td", "", incomeChart(night.income), text);
}

/** @param {Counts | undefined} counts @param {Lesson} lesson @param {boolean} isHere */
function countsCell(counts, { core }, isHere) {
  const here = isHere ? "▸ " : "";
  if (!counts) return element("td", "idle", here || "·");
  const { solved, optional, filled, done, collected } = counts;
  const more = [filled && `${filled} filled in`, optional && `${optional} optional`, collected && "collected"];
  return element(
    "td",
    "",
    element("b", done ? "right" : "", `${here}${solved} of ${core}${done ? " ✓" : ""}`),
    !collected && solved + optional ? element("b", "wrong", "no notebook") : "",
    element("span", "idle", more.filter(Boolean).join(" · ")),
  );
}
