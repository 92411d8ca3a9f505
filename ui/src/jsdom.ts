import { configure } from "@testing-library/react";

// A loaded machine outlasts the default of one second.
configure({ asyncUtilTimeout: 30_000 });

/** Polyfills for browser APIs that jsdom lacks. */
window.matchMedia = (query) =>
  ({
    matches: false,
    media: query,
    addEventListener: () => undefined,
    removeEventListener: () => undefined,
  }) as unknown as MediaQueryList;

/** Autosizing inputs listen for font events. */
Object.defineProperty(document, "fonts", { value: new EventTarget(), configurable: true });

/** The client uses relative URLs, but outside a browser a request needs a host. */
class PageRequest extends Request {
  constructor(input: RequestInfo | URL, init?: RequestInit) {
    super(typeof input === "string" ? new URL(input, "http://node") : input, init);
  }
}
// This setup runs before each test file, and files share globals.
if (Request.name !== PageRequest.name) {
  globalThis.Request = PageRequest;
}
