/** Maximum frames to wait for a collapsed section to open. */
const FRAMES_MAX = 60;

/** Focuses the field at a pointer, or its nearest ancestor, expanding collapsed sections. */
export function focusField(pointer: string): void {
  const toggles = document.querySelectorAll<HTMLElement>("[data-fold] > button[aria-expanded=false]");
  const closed = [...toggles].find((toggle) =>
    toggle.parentElement?.dataset["fold"]
      ?.split(" ")
      .some((field) => field && `${pointer}/`.startsWith(`${field}/`)),
  );
  if (closed) {
    closed.click();
    requestAnimationFrame(() => focusField(pointer));
    return;
  }

  for (let current = pointer; current !== ""; current = current.slice(0, current.lastIndexOf("/"))) {
    const field = document.getElementById(current);
    if (!field) continue;
    focusWhenVisible(field);
    return;
  }
}

function focusWhenVisible(field: HTMLElement, frames = FRAMES_MAX): void {
  field.focus();
  if (document.activeElement !== field && frames > 0) {
    requestAnimationFrame(() => focusWhenVisible(field, frames - 1));
    return;
  }
  field.scrollIntoView({ block: "center" });
}
