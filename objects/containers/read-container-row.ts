import type { Tables } from '#quorum';
import { decodeContainer } from '../rows/container-row.ts';
import { containerRef } from '../rows/tables.ts';
import type { ContainerName } from './container-name.ts';
import type { Container } from './container-service.ts';

/** Reads a container's row, bypassing the cache. */
export async function readContainer(
  { tables }: { readonly tables: Tables },
  { account, name }: ContainerName,
): Promise<Container | undefined> {
  const row = await tables.get(containerRef(account, name));
  return row && decodeContainer(account, row);
}
