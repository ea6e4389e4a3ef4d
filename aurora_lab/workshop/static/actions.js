// What the teacher can do to a learner or the class. Each action asks first, and returns a sentence about its result.

import { request } from "./api.js";
import { byId, setText } from "./dom.js";

/** @import { Learner, Lesson } from "./api.js" */

/**
 * @param {string} title
 * @param {string} button
 * @param {string} fields The id of the fields to show, if any.
 * @returns {Promise<boolean>}
 */
function ask(title, button, fields = "") {
  const dialog = byId("question", HTMLDialogElement);
  setText("question-title", title);
  setText("confirm", button);
  for (const id of ["goal", "name-field"]) byId(id).hidden = id !== fields;
  dialog.returnValue = "";
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.onclose = () => resolve(dialog.returnValue === "yes");
  });
}

/**
 * @param {Lesson[]} lessons
 * @param {string} proposed A lesson's number or an exercise's id.
 * @param {Learner[]} learners Those who get the offer.
 * @param {Learner} [only] Without it, the move is for the class.
 */
export async function move(lessons, proposed, learners, only) {
  const [lesson, exercise] = ["goal-lesson", "goal-exercise"].map((id) => byId(id, HTMLSelectElement));
  const explain = () => {
    const working = learners.filter(({ day }) => day[lesson.value]).length;
    const sentences = [
      `${only ? "They get" : "Each learner gets"} a button that saves their notebooks and opens ${exercise.value}.`,
      working &&
        `${only ? "They have" : `${working} of them have`} begun this lesson: its clusters start over, and their answers stay.`,
      exercise.value.includes(".") && "The solutions before that exercise are handed out, and earn no points.",
      "You can withdraw the offer until they follow it.",
    ];
    setText("question-text", sentences.filter(Boolean).join(" "));
  };
  const listExercises = () => {
    const { exercises, titles } = lessons[lesson.selectedIndex];
    const options = exercises.map((id) => new Option(`${id} ${titles[id] ?? ""}`, id));
    exercise.replaceChildren(new Option("The lesson's start", lesson.value), ...options);
    explain();
  };
  lesson.replaceChildren(...lessons.map(({ number, title }) => new Option(`${number} ${title}`, number)));
  lesson.value = proposed.slice(0, 2);
  lesson.onchange = listExercises;
  exercise.onchange = explain;
  listExercises();
  exercise.value = proposed;
  explain();
  if (!(await ask(`Move ${only?.label ?? "the class"}`, "Offer the move", "goal"))) return "";
  await request("move", { goal: exercise.value, name: only?.name });
  return `The move to ${exercise.value} is offered.`;
}

/** @param {Learner} learner */
export async function restart({ name, label }) {
  const text = "Their kernels stop, and what they haven't saved may be lost. Their notebooks and clusters stay.";
  setText("question-text", text);
  if (!(await ask(`Restart the server of ${label}?`, "Restart"))) return "";
  setText("result", "Restarting …");
  await request("restart", { name });
  return "Once their server is running, have them reload their page.";
}

/** @param {string} name */
export async function readmit(name) {
  const { code } = await request("code", { name });
  return `${name} can sign in once within an hour, with this code as the password: ${code}`;
}

/** For somebody who isn't on the dashboard. */
export async function readmitByName() {
  setText("question-text", "");
  if (!(await ask("Let someone back in", "Create a code", "name-field"))) return "";
  setText("question-text", await readmit(byId("name", HTMLInputElement).value.trim().toLowerCase()));
  await ask("Let someone back in", "Done");
  return "";
}
