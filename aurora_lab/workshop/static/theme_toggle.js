// The console's theme.js applies the stored choice.

document.getElementById("theme-toggle")?.addEventListener("click", () => {
  const { dataset } = document.documentElement;
  const isDark = dataset.theme ? dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  dataset.theme = isDark ? "light" : "dark";
  localStorage.setItem("aurora-console:theme", JSON.stringify(dataset.theme));
});
