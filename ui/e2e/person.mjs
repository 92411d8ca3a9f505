/**
 * Performs and counts user interactions as `make bench-ui` defines them: a click, a scroll to an element,
 * focusing a field, typing in a field, or a key press.
 */
export function person(page) {
  let done = 0;
  const counted = async (act) => {
    done += 1;
    await act;
  };
  const isInView = (what) =>
    what.evaluate((element) => {
      const { top, bottom } = element.getBoundingClientRect();
      return top >= 0 && bottom <= window.innerHeight;
    });
  return {
    async click(what) {
      if (!(await isInView(what))) done += 1;
      await counted(what.click());
    },
    /** Waits for an element, and scrolls to it if it is out of view. */
    async read(what) {
      await what.waitFor();
      if (await isInView(what)) return;
      await counted(what.scrollIntoViewIfNeeded());
    },
    type: (text) => counted(page.keyboard.type(text)),
    key: (name) => counted(page.keyboard.press(name)),
    count: () => done,
  };
}
