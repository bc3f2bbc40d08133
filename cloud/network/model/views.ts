/** The default API view of a document: its stored and standard attributes. */

import { isoSeconds } from '#common';
import type { Attributes } from './attributes.ts';
import type { Document } from './document.ts';
import type { View } from './resource.ts';

export function plainView(attributes: Attributes, document: Document): Record<string, unknown> {
  const view: Record<string, unknown> = {};
  for (const [name, attribute] of Object.entries(attributes)) {
    if (attribute.hidden === true) continue;
    const value: unknown = Reflect.get(document, name);
    if (value !== undefined) view[name] = value;
  }
  return { ...view, ...standardView(attributes, document) };
}

function standardView(attributes: Attributes, document: Document): View {
  const all: Readonly<Record<string, unknown>> = {
    id: document.id,
    project_id: document.project_id,
    tenant_id: document.project_id,
    description: document.description ?? '',
    tags: document.tags ?? [],
    created_at: isoSeconds(document.createdAtUs),
    updated_at: isoSeconds(document.updatedAtUs),
    revision_number: document.revision,
  };
  return Object.fromEntries(
    Object.entries(all).filter(
      ([name]) => Object.hasOwn(attributes, name) && attributes[name]?.hidden !== true,
    ),
  );
}
