/** Differences between a service's rows and the storage after a restore, with their remedies. */
import { isFailure, messageOf } from '#common';

export interface Adoption {
  /** Overrides the project that the storage records. */
  readonly projectId?: string | undefined;
  readonly userId: string;
}

export interface Difference {
  readonly resource: string;
  readonly id: string;
  /**
   * - `missing`: the database has the resource, but none of its data exists.
   * - `unknown`: only the storage has the resource.
   * - `changed`: the database and the storage both have the resource, and disagree.
   * - `pending`: the resource's deletion was pending at the time of the backup.
   * - `unchecked`: the resource could not be compared.
   */
  readonly kind: 'missing' | 'unknown' | 'changed' | 'pending' | 'unchecked';
  readonly projectId?: string | undefined;
  readonly detail: string;
  /** Background work deletes the resource once the recovery is finished. */
  readonly atRisk?: boolean;
  /** Corrects the database and deletes no data, so it runs automatically. Returns a summary. */
  readonly repair?: (() => Promise<string>) | undefined;
  readonly adopt?: ((adoption: Adoption) => Promise<string>) | undefined;
  readonly delete?: (() => Promise<string>) | undefined;
}

/** Lazy, so that each repair takes effect before the next comparison. */
export type Differences = AsyncIterable<Difference>;

/** One resource that cannot be read must not hide the differences of the others. */
export async function* orUnchecked(
  about: Pick<Difference, 'resource' | 'id' | 'projectId' | 'atRisk'>,
  differences: Differences,
): Differences {
  try {
    yield* differences;
  } catch (error) {
    if (!isFailure(error)) throw error;
    yield { ...about, kind: 'unchecked', detail: `could not be compared: ${messageOf(error)}` };
  }
}

export async function unlessMissing<T>(lookup: Promise<T>): Promise<T | undefined> {
  try {
    return await lookup;
  } catch (error) {
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  }
}

const pageRows = 500;

export async function* inPages<Row extends { readonly id: string }>(
  page: (afterId: string, limit: number) => Promise<readonly Row[]>,
): AsyncIterable<Row> {
  for (let afterId = ''; ;) {
    const rows = await page(afterId, pageRows);
    yield* rows;
    const last = rows.at(-1);
    if (last === undefined || rows.length < pageRows) return;
    afterId = last.id;
  }
}
