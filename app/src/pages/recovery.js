// Makes the buttons "Print" and "Copy" work on a page without the browser's program.
const { copied, failed } = document.querySelector(".recovery").dataset;
document.getElementById("print")?.addEventListener("click", () => window.print());
for (const command of document.querySelectorAll(".command")) {
  const status = command.querySelector("[role=status]");
  command.querySelector("button").addEventListener("click", async () => {
    try {
      await navigator.clipboard.writeText(command.querySelector("code").textContent);
      status.textContent = copied;
    } catch {
      status.textContent = failed;
    }
  });
}
