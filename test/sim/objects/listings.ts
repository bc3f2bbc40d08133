/** Reads all pages of a listing. */
import type { Container, ObjectService, VersionSummary } from '#objects';

export async function listAll(
  { containers }: ObjectService,
  container: Container,
  limit: number,
): Promise<ReadonlySet<string>> {
  const names = new Set<string>();
  for (let marker = ''; ;) {
    const page = await containers.list(container, { limit, ...(marker ? { marker } : {}) });
    for (const { name } of page.entries)
      if (name !== undefined) {
        names.add(name);
        marker = name;
      }
    if (!page.more) return names;
  }
}

/** Newest first, by name. */
export async function versionsIn(
  { containers }: ObjectService,
  container: Container,
  request: { readonly limit: number; readonly prefix?: string },
): Promise<Map<string, VersionSummary[]>> {
  const result = new Map<string, VersionSummary[]>();
  let after = {};
  for (;;) {
    const page = await containers.listVersions(container, { ...request, ...after });
    for (const entry of page.entries) {
      if (entry.prefix !== undefined) continue;
      result.set(entry.name, [...(result.get(entry.name) ?? []), entry]);
      after = { nameMarker: entry.name, versionMarker: entry.position };
    }
    if (!page.more) return result;
  }
}
