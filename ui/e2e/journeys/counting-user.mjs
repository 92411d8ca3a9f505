/**
 * Performs and counts user interactions as `make bench-ui` defines them: a click, a scroll to an element,
 * focusing a field, typing in a field, or a key press.
 */
export function countingUser(page) {
  let interactions = 0;
  const counted = async (action) => {
    interactions += 1;
    await action;
  };
  const isInView = (locator) =>
    locator.evaluate((element) => {
      const { top, bottom } = element.getBoundingClientRect();
      return top >= 0 && bottom <= window.innerHeight;
    });
  return {
    async click(locator) {
      if (!(await isInView(locator))) interactions += 1;
      await counted(locator.click());
    },
    /** Waits for an element, and scrolls to it if it is out of view. */
    async see(locator) {
      await locator.waitFor();
      if (await isInView(locator)) return;
      await counted(locator.scrollIntoViewIfNeeded());
    },
    type: (text) => counted(page.keyboard.type(text)),
    press: (name) => counted(page.keyboard.press(name)),
    count: () => interactions,
  };
}
