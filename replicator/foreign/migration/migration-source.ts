/** The MinIO that is being migrated, in a file that members share (docs/formats/import.md). */
import { type Static, Type } from 'typebox';
import { readSecretFile } from '#common/documents/secret-file';

/** The name of this source in imports. No source of `import-sources.yaml` can have this name. */
export const migrationSource = '@minio';

/**
 * The buckets that were found to have versions, which is possible in a bucket whose configuration
 * was lost.
 */
const versioned = Type.Optional(Type.Array(Type.String()));

const Source = Type.Union([
  Type.Object({ folder: Type.String(), versioned }),
  Type.Object({
    endpoint: Type.String(),
    accessKey: Type.String(),
    secretKey: Type.String(),
    region: Type.Optional(Type.String()),
    caFile: Type.Optional(Type.String()),
    versioned,
  }),
]);
export type MigrationSource = Static<typeof Source>;

const schema = Type.Object({
  version: Type.Optional(Type.Literal(1)),
  source: Type.Optional(Source),
});

export const readMigrationSource = (path: string): MigrationSource | undefined =>
  readSecretFile(path, {
    schema,
    code: 'bad-import-sources',
    expected: 'the source of a migration',
  })?.source;

export const renderMigrationSource = (source: MigrationSource | undefined): string =>
  `${JSON.stringify({ version: 1, source })}\n`;

/** The result contains no secret. */
export const addressOf = (source: MigrationSource): string =>
  'folder' in source ? source.folder : source.endpoint;
