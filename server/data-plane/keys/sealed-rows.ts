/** Finds the rows that a former master key has sealed, and seals them under the present key. */
import type { Random } from '#common';
import { type MasterKeys, Sealer, type SealPurpose } from '#common/crypto/master-keys';
import { listAll } from '#objects';
import type { RowRef, RowValue, Tables } from '#quorum';

type PartitionKey = Pick<RowRef, 'table' | 'partition'>;

interface Place {
  /** Matches `TABLE/PARTITION`. */
  readonly rows: RegExp;
  /** `body`: the whole body is one message. Otherwise the row's JSON has messages as strings. */
  readonly form: 'body' | 'base64' | 'base64url';
  readonly aad?: (ref: RowRef) => string;
}

const places: Readonly<Record<SealPurpose, Place | 'not stored'>> = {
  'object keys': { rows: /^object-key\//, form: 'base64url' },
  'volume keys': {
    rows: /^control-record\/(volume|operator)-key$/,
    form: 'base64',
    aad: ({ partition, sort }) => `${partition}/${sort}`,
  },
  'region key': { rows: /^control-record\/region$/, form: 'base64' },
  'database log': { rows: /^control-record\/database-log$/, form: 'body', aad: ({ sort }) => sort },
  'backup records': {
    rows: /^dialect-record\/backup cloud$/,
    form: 'base64',
    aad: ({ sort }) => sort,
  },
  'access keys': { rows: /^dialect-record\/iam-key /, form: 'base64' },
  'shared IAM': { rows: /^dialect-record\/iam-register /, form: 'base64' },
  'notification targets': { rows: /^dialect-record\/notification-target $/, form: 'base64' },
  'session tokens': 'not stored',
};

/** A string that is long enough for a nonce and a tag. Only a real message will decrypt. */
const candidate = /(?<=")[\w+/-]{38,}={0,2}(?=\\*")/g;

export interface SealedRowsParts {
  readonly tables: Tables;
  readonly masterKeys: MasterKeys;
  readonly random: Random;
  partitionKeys(isWanted: (key: PartitionKey) => boolean): AsyncIterable<PartitionKey>;
}

export interface StaleRow {
  /** Changes nothing else in the row, and revives no row that is deleted meanwhile. */
  reseal(): Promise<unknown>;
}

export async function* findStaleRows(parts: SealedRowsParts): AsyncGenerator<StaleRow, void> {
  const { tables, masterKeys, random } = parts;
  const kinds = (Object.keys(places) as SealPurpose[]).flatMap((purpose) => {
    const place = places[purpose];
    if (place === 'not stored') return [];
    return [{ ...place, sealer: new Sealer(masterKeys, purpose, random) }];
  });
  const kindsOf = ({ table, partition }: PartitionKey) =>
    kinds.filter(({ rows }) => rows.test(`${table}/${partition}`));
  for await (const { table, partition } of parts.partitionKeys((key) => kindsOf(key).length > 0))
    for await (const listed of listAll(tables, { table, partition })) {
      const ref = { table, partition, sort: listed.sort };
      const row = listed.bodyLength > 0 ? await tables.get(ref, { body: true }) : listed;
      for (const kind of kindsOf(ref)) {
        const change = (present: Stored | undefined) =>
          (present && resealed(present, ref, kind)) ?? 'keep';
        if (change(row) !== 'keep')
          yield { reseal: () => tables.update(ref, change, { frees: true }) };
      }
    }
}

type Stored = Pick<RowValue, 'meta' | 'bytes'> & { readonly body?: Buffer | undefined };

/** Undefined if no former key opens anything in the row. */
function resealed(
  { meta, bytes, body = Buffer.alloc(0) }: Stored,
  ref: RowRef,
  { form, aad, sealer }: Place & { readonly sealer: Sealer },
): RowValue | undefined {
  const reseal = (message: Buffer) => sealer.reseal(message, aad?.(ref));
  const within = (json: Buffer, encoding: 'base64' | 'base64url') => {
    const replace = (text: string) =>
      reseal(Buffer.from(text, encoding))?.toString(encoding) ?? text;
    return Buffer.from(json.toString('latin1').replace(candidate, replace), 'latin1');
  };
  const next =
    form === 'body'
      ? { meta, bytes, body: reseal(body) ?? body }
      : { meta: within(meta, form), bytes, body: within(body, form) };
  return next.meta.equals(meta) && next.body.equals(body) ? undefined : next;
}
