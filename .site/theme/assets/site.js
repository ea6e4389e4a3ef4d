// The button in each lesson's "How to run this lesson" box.
document.querySelector(".expand-all")?.addEventListener("click", ({ target: button }) => {
  const spoilers = [...document.querySelectorAll("details.spoiler")];
  const open = button.classList.toggle("expanded");
  spoilers.forEach((spoiler) => (spoiler.open = open));
  button.textContent = open ? "Collapse them again" : "Expand them all";
});

// On paper, nobody can open a fold.
addEventListener("beforeprint", () => document.querySelectorAll("details.spoiler").forEach((spoiler) => (spoiler.open = true)));
