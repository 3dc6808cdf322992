// Keeps the run in the address bar. Each new cluster gets an entry in the browser's history, so Back returns to the last run.

/** How the address bar names a run until the visitor changes it. */
export interface Name {
  /** With its "#". */
  fragment: string;
  /** The visitor has navigated to this fragment, so the browser has an entry for it already. */
  visited?: boolean;
}

export class Address {
  /** The fragment that leads to the present run. */
  private link = "";
  /** The link at the beginning of the run, and its name. */
  private first = { link: "", fragment: "" };
  /** The fragment of the history entry that belongs to the run. */
  private shown = "";

  constructor() {
    // The page loses the focus when the visitor goes to the address bar.
    window.addEventListener("blur", () => this.write());
  }

  /** Ends the entry of the last run, and begins one for a new run. */
  begin(link: string, { fragment, visited }: Name = { fragment: link }): void {
    this.write();
    this.link = link;
    this.first = { link, fragment };
    this.shown = fragment;
    if (!visited && location.hash !== fragment) this.change("pushState", fragment);
  }

  /** Notes the link, which changes with each frame. Browsers would keep each address as a visit, so only write shows it. */
  note(link: string): void {
    this.link = link;
  }

  write(): void {
    if (location.hash !== this.shown) return; // the visitor has gone to another run, which is about to begin
    const fragment = this.link === this.first.link ? this.first.fragment : this.link;
    if (fragment !== this.shown) this.change("replaceState", fragment);
  }

  private change(method: "pushState" | "replaceState", fragment: string): void {
    try {
      history[method](null, "", location.pathname + location.search + fragment);
    } catch {
      // Browsers refuse changes that follow each other too quickly. The next one catches up.
    }
    this.shown = location.hash;
  }
}
