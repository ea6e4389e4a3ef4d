// Applies the chosen theme before the first paint. Without a choice, the stylesheet follows the system.
try {
  const theme = localStorage.getItem("aurora-console:theme");
  if (theme) document.documentElement.dataset.theme = JSON.parse(theme);
} catch {
  // Storage is blocked.
}
