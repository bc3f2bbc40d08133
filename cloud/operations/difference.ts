/** How a service reports that its rows and the store disagree, and what can be done about it. */
import { isFailure, messageOf } from '#common';

export interface Adoption {
  /** The new owner, instead of the project that the store names. */
  readonly projectId?: string | undefined;
  /** Recorded as the creator. */
  readonly userId: string;
}

export interface Difference {
  readonly resource: string;
  readonly id: string;
  /**
   * `missing`: the database has it and none of its data exists. `unknown`: only the store has it. `changed`: both have it and disagree.
   * `pending`: it was to be deleted at the time of the backup. `unchecked`: it could not be compared.
   */
  readonly kind: 'missing' | 'unknown' | 'changed' | 'pending' | 'unchecked';
  readonly projectId?: string | undefined;
  readonly detail: string;
  /** Background work deletes it once the recovery is finished. */
  readonly atRisk?: boolean;
  /** Corrects the database and deletes no data, so it runs without being asked for. Returns what it did. */
  readonly repair?: (() => Promise<string>) | undefined;
  readonly adopt?: ((adoption: Adoption) => Promise<string>) | undefined;
  readonly delete?: (() => Promise<string>) | undefined;
}

/** Lazy on purpose: a repair takes effect before the next difference is looked for. */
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

/** Undefined instead of a `missing` failure. */
export async function unlessMissing<T>(lookup: Promise<T>): Promise<T | undefined> {
  try {
    return await lookup;
  } catch (error) {
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  }
}

const pageRows = 500;

/** All rows of a table, read in pages ordered by id. */
export async function* inPages<Row extends { readonly id: string }>(
  page: (afterId: string, limit: number) => Promise<readonly Row[]>,
): AsyncIterable<Row> {
  for (let afterId = ''; ; ) {
    const rows = await page(afterId, pageRows);
    yield* rows;
    const last = rows.at(-1);
    if (last === undefined || rows.length < pageRows) return;
    afterId = last.id;
  }
}
