/** Whether an element can be seen without scrolling: no window edge, scrolling panel or sticky bar hides it. */
function isInView(element) {
  const box = element.getBoundingClientRect();
  const fits = ({ top, bottom, left, right }) =>
    box.top >= top - 1 && box.bottom <= bottom + 1 && box.left >= left - 1 && box.right <= right + 1;
  if (!fits({ top: 0, left: 0, bottom: window.innerHeight, right: window.innerWidth })) return false;

  for (let parent = element; parent !== document.body; parent = parent.parentElement) {
    const { overflow, position } = window.getComputedStyle(parent);
    if (/auto|scroll/.test(overflow) && !fits(parent.getBoundingClientRect())) return false;
    if (position === "fixed") break;
  }

  let cover = document.elementFromPoint(box.left + box.width / 2, box.top + box.height / 2);
  for (; cover && !cover.contains(element); cover = cover.parentElement) {
    if (window.getComputedStyle(cover).position === "sticky") return false;
  }
  return true;
}

/** Whether typing would replace all of an input's text. */
const isReplaceable = ({ value, selectionStart, selectionEnd }) =>
  value === "" || selectionEnd - selectionStart === value.length;

/**
 * Performs and counts user interactions as `make bench-ui` defines them: a click, a scroll to an element,
 * focusing a field, typing in a field, or a key press.
 */
export function countingUser(page) {
  const steps = [];

  /** Waits for an element, and scrolls to it if it is out of view. */
  async function see(locator) {
    await locator.waitFor();
    if (await locator.evaluate(isInView)) return;
    steps.push(`scroll to ${locator}`);
    await locator.scrollIntoViewIfNeeded();
  }

  async function click(locator) {
    await see(locator);
    steps.push(`click ${locator}`);
    await locator.click();
  }

  async function type(text) {
    steps.push("type");
    await page.keyboard.type(text);
  }

  async function press(key) {
    steps.push(`press ${key}`);
    await page.keyboard.press(key);
  }

  return {
    see,
    click,
    type,
    press,
    async paste(text) {
      steps.push("paste");
      await page.keyboard.insertText(text);
    },
    /** Replaces an input's text. Focusing it and selecting its text count, unless the page has done so. */
    async fill(locator, text) {
      if (await locator.evaluate((input) => input === document.activeElement)) await see(locator);
      else await click(locator);
      if (!(await locator.evaluate(isReplaceable))) await press("ControlOrMeta+a");
      await type(text);
    },
    /** Opens a native select and chooses an option. */
    async select(locator, option) {
      await see(locator);
      steps.push(`open ${locator}`, "choose an option");
      await locator.selectOption(option);
    },
    /** Clicks a button that opens the file dialog, and chooses files in it. */
    async upload(locator, files) {
      const [chooser] = await Promise.all([page.waitForEvent("filechooser"), click(locator)]);
      steps.push("choose a file");
      await chooser.setFiles(files);
    },
    count: () => steps.length,
    steps: () => [...steps],
  };
}
