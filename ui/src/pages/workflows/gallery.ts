import { workflowText } from "../../text/workflows";
import { BRANCHING_TEMPLATES } from "./branches";
import { TEMPLATES, type Template } from "./catalog";
import { WIZARD_TEMPLATES, type WizardTemplate } from "./wizard/templates";

type AnyTemplate = Template | WizardTemplate;
type GroupKey = keyof typeof workflowText.galleryGroups;

const ALL: readonly AnyTemplate[] = [...TEMPLATES, ...WIZARD_TEMPLATES, ...BRANCHING_TEMPLATES];

/** The group of each default source type. */
const GROUPS: Readonly<Record<string, GroupKey>> = {
  generator: "start",
  postgres_cdc: "databases",
  webhook: "webhooks",
  kafka: "brokers",
};

/** The connector types that a template can read from and write to, the default first. */
export function typesOf(template: AnyTemplate): Record<"sources" | "sinks", readonly string[]> {
  if ("source" in template) return { sources: template.source.types, sinks: template.sink.types };
  const example = template.bundle({ id: template.name, name: template.name }, "");
  const { sources, sinks } = example as Record<"sources" | "sinks", { type: string }[]>;
  return { sources: sources.map(({ type }) => type), sinks: sinks.map(({ type }) => type) };
}

function groupOf(template: AnyTemplate): GroupKey {
  if (template.key === "webhookFile") return "start";
  return GROUPS[typesOf(template).sources[0] ?? ""] ?? "others";
}

function matches(template: AnyTemplate, search: string): boolean {
  const { sources, sinks } = typesOf(template);
  const text = [template.title, template.hint, template.name, ...sources, ...sinks].join(" ").toLowerCase();
  return search
    .toLowerCase()
    .split(/\s+/)
    .every((word) => text.includes(word));
}

/** The templates that have all words of a search, by group. */
export function templateGroups(search = ""): { title: string; templates: AnyTemplate[] }[] {
  const found = ALL.filter((template) => matches(template, search));
  return Object.entries(workflowText.galleryGroups)
    .map(([key, title]) => ({ title, templates: found.filter((template) => groupOf(template) === key) }))
    .filter(({ templates }) => templates.length > 0);
}
