// Runs in each page of the console. Inside JupyterLab's panel, it follows the theme and adds a button to code blocks.
const insertCalls = window.frameElement?.insertCalls;

if (insertCalls) {
  const jupyterLab = window.parent.document.body;
  const followTheme = () => {
    const theme = jupyterLab.dataset.jpThemeLight === "false" ? "dark" : "light";
    document.documentElement.dataset.theme = theme;
    // The next page then starts in this theme, before its scripts run.
    window.frameElement.style.colorScheme = theme;
  };
  const observer = new MutationObserver(followTheme);
  observer.observe(jupyterLab, { attributeFilter: ["data-jp-theme-light"] });
  window.addEventListener("pagehide", (event) => event.persisted || observer.disconnect());
  followTheme();
  document.getElementById("theme-toggle").hidden = true;

  window.auroraConsole.addCodeButton("Insert into notebook", ({ language, title, cli, boto3 }) =>
    insertCalls({ language, title, cli, boto3 }),
  );
}
