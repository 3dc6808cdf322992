// Shows the view that the address names, and changes the address when the user asks for a key or a list.

import { byId } from "../shared/dom.ts";
import { type Bytes, encode, nameOf } from "./format.ts";
import { KeyView } from "./keyview.ts";
import { ListView } from "./listview.ts";
import { addressOf, type Route, routeOf } from "./route.ts";
import { SizesView } from "./sizesview.ts";
import { TopView } from "./topview.ts";

/** The most characters of a key in the title of the page. */
const maxTitleLength = 60;

export class Navigation {
  route: Route = routeOf(location.hash);

  private readonly box = byId("key", HTMLInputElement);
  private readonly list = new ListView((prefix, scope) => this.go({ view: "list", prefix, scope }));
  private readonly key = new KeyView((found) => this.list.correct(found));
  private readonly top = new TopView();
  private readonly sizes = new SizesView((prefix) => this.go({ view: "top", prefix }));
  private readonly views = byId("views", HTMLElement);

  /** onChange is called when another view is shown. */
  constructor(private readonly onChange: () => void) {
    byId("find", HTMLFormElement).addEventListener("submit", (event) => {
      event.preventDefault();
      const scope = this.route.view === "list" ? this.route.scope : "all";
      const typed = this.typed();
      this.go(event.submitter?.id === "list" ? { view: "list", prefix: typed, scope } : { view: "key", key: typed });
    });
    addEventListener("popstate", () => {
      if (this.views.hidden) return; // open reads the address
      this.show(false);
      if (history.state !== null) return; // the browser restores the place on a page that was seen before
      history.replaceState("seen", "");
      scrollTo(0, 0);
      this.views.focus({ preventScroll: true }); // the link that had the focus may be gone
    });
  }

  /** Names the view in the title of the page; empty for the cluster. */
  get title(): string {
    const { route } = this;
    if (route.view === "top") return "load and sizes";
    const name = nameOf(keyIn(route));
    const short = name.length > maxTitleLength ? `${name.slice(0, maxTitleLength)}…` : name;
    return route.view === "node" ? `node ${route.id}` : route.view === "list" ? `keys ${short}…` : short;
  }

  /** Shows the view of the address, when the node has accepted the user. */
  open(): void {
    if (!this.views.hidden) return;
    this.setHidden(false);
    history.replaceState("seen", "");
    this.show(false);
  }

  /** Hides all views and forgets their keys, because the next user may have other rights. */
  close(): void {
    this.setHidden(true);
    this.key.reset();
    this.list.reset();
    this.top.reset();
    this.sizes.reset();
  }

  /** Renews the view, if it shows the present load. */
  refresh(): void {
    if (this.route.view === "top") void this.top.refresh();
  }

  /** Shows a view that the user has asked for. */
  go(route: Route): void {
    if (addressOf(route) !== (location.hash || "#")) history.pushState("seen", "", addressOf(route));
    this.show(true);
  }

  private setHidden(hidden: boolean): void {
    for (const id of ["views", "tabs", "find"]) byId(id, HTMLElement).hidden = hidden;
  }

  private show(asked: boolean): void {
    const route = routeOf(location.hash);
    this.route = route;
    for (const part of document.querySelectorAll<HTMLElement>("[data-views]")) {
      part.hidden = !part.dataset.views?.split(" ").includes(route.view);
    }
    this.box.value = nameOf(keyIn(route));
    if (route.view === "key") this.key.open(route);
    else this.key.close();
    if (route.view === "list") this.list.show(route.prefix, route.scope, asked);
    else this.list.stop();
    if (route.view === "top") this.sizes.show(route.prefix, asked);
    for (const view of ["cluster", "top"]) byId(`tab-${view}`, HTMLElement).ariaCurrent = view === route.view ? "page" : null;
    this.refresh();
    this.onChange();
  }

  /** Returns the key in the box. Unless the user has changed it, that is the one of the view, which may not be text. */
  private typed(): Bytes {
    const shown = keyIn(this.route);
    return this.box.value === nameOf(shown) ? shown : encode(this.box.value);
  }
}

/** Returns the key or the prefix of a view. It is empty if there is none. */
function keyIn(route: Route): Bytes {
  return route.view === "key" ? route.key : route.view === "list" ? route.prefix : new Uint8Array();
}
