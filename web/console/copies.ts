// Shows what each node stores for a key.

import { type Child, el, plural } from "../shared/dom.ts";
import { drawKey, type KeyCopy, type KeyVersion } from "../shared/key.ts";
import { healthOf } from "./api.ts";
import type { Sibling } from "./content.ts";
import { moment, size, visible } from "./format.ts";
import type { ExplainedKey, ExplainedSet, ExplainedSibling } from "./schemas.ts";

/** A card shows so many versions. A set has one for each member. */
const maxVersions = 10;
const maxValueLength = 60;

/** Returns the node that has created a version, and the version's number there. */
export function dotOf({ dot }: ExplainedSibling): string {
  return `${dot.actor.split("~")[0]}:${dot.counter}`;
}

/** Reports whether a stored version is a sibling of a read. A read has no dots, but its timestamps have nanoseconds. */
export function isSibling(version: ExplainedSibling, sibling: Sibling): boolean {
  const trimmed = (time: string) => time.replace(/(\.\d*?)0*Z$/, "$1").replace(/[.Z]$/, "");
  return trimmed(version.timestamp) === trimmed(sibling.timestamp ?? "") && version.bytes === sibling.data.length;
}

export function versionsIn(explanation: ExplainedKey | undefined): ExplainedSibling[] {
  return (explanation?.nodes ?? []).flatMap(({ held }) => [...(held?.copy.siblings ?? []), ...(held?.hint?.kept.siblings ?? [])]);
}

export function drawCopies(explanation: ExplainedKey, siblings: Sibling[]): Child {
  const versionsOf = (set: ExplainedSet | undefined) => (set ? listed(set, siblings) : []);
  const copies = explanation.nodes
    .filter(({ role, held }) => role !== "fallback" || held?.hint || held?.copy.siblings.length)
    .map(({ id, role, datacentre, status, error, missing, refilling, held }): KeyCopy => {
      const hint = held?.hint && { owners: held.hint.owners.map((owner) => owner.id), versions: versionsOf(held.hint.kept) };
      const why = refilling ? "; it is refilling its disk" : "";
      const silence = error?.startsWith("no answer") ? error : `no answer: ${error}`;
      const problem = error ? silence : missing ? `is missing ${plural(missing, "version")}${why}` : undefined;
      const where = datacentre ? ` in ${datacentre}` : "";
      return { node: id, role: role + where, health: healthOf(status), versions: versionsOf(held?.copy), hint, problem };
    });
  const verdict = explanation.equal ? "all owners store the same data" : "the owners differ, or some have not answered";
  return [el("h3", {}, `Partition ${explanation.partition}: ${verdict}`), drawKey(copies)];
}

function listed(set: ExplainedSet, siblings: Sibling[]): KeyVersion[] {
  const versions = set.siblings.slice(0, maxVersions).map((version): KeyVersion => {
    const sibling = siblings.find((sibling) => isSibling(version, sibling));
    const text = sibling && visible(sibling.data);
    const end = version.expires ? `, ${version.ended ? "expired" : "expires"} ${moment(version.expires)}` : "";
    return {
      dot: dotOf(version),
      value: text && text.length > maxValueLength ? `${text.slice(0, maxValueLength)}…` : text,
      detail: `${size(version.bytes)}, ${moment(version.timestamp)}${end}`,
      tombstone: version.tombstone,
    };
  });
  const more = set.siblings.length + (set.omitted ?? 0) - versions.length;
  return more > 0 ? [...versions, { dot: "…", detail: plural(more, "more version") }] : versions;
}
