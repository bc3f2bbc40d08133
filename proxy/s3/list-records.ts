/** Reads all records of one kind and owner. */
import type { Records } from '#objects';

const pageRows = 1_000;

export async function listAll(
  records: Records,
  of: { readonly kind: string; readonly owner: string },
): Promise<Map<string, string>> {
  const all = new Map<string, string>();
  for (let after: string | undefined; ;) {
    const page = await records.list(of, { limit: pageRows, ...(after !== undefined && { after }) });
    for (const { name, text } of page.entries) all.set(name, text);
    after = page.entries.at(-1)?.name;
    if (!page.more || after === undefined) return all;
  }
}
