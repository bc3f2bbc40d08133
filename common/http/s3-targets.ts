/**
 * Reads `backup-targets.yaml` and `replication-targets.yaml`. Each names S3 endpoints, with their
 * keys and the projects and buckets that may use them.
 */
import { type Static, Type } from 'typebox';
import { readSecretFile } from '../documents/secret-file.ts';

const anyone = '*';
const projectPlaceholder = '{project}';
const Target = Type.Object(
  {
    endpoint: Type.String({ pattern: '^https?://[^/?#@]+/?$' }),
    accessKey: Type.String({ minLength: 1 }),
    secretKey: Type.String({ minLength: 1 }),
    region: Type.Optional(Type.String({ minLength: 1 })),
    addressingStyle: Type.Optional(Type.Enum(['path', 'virtual'])),
    /** CA certificates that are trusted in addition to the machine's. */
    caFile: Type.Optional(Type.String({ minLength: 1 })),
    timeoutSeconds: Type.Optional(Type.Integer({ minimum: 1, maximum: 3_600 })),
    /** IDs of the projects that may use the target, or `*`. */
    projects: Type.Array(Type.String({ minLength: 1 }), { minItems: 1 }),
    /** Bucket names, or `*`. `{project}` in a name stands for the project's ID. */
    buckets: Type.Array(Type.String({ minLength: 1 }), { minItems: 1 }),
  },
  { additionalProperties: false },
);
const OfBackups = Type.Object(
  {
    ...Target.properties,
    /** Opens the backups of encrypted volumes on a cloud that lacks their keys. */
    passphrase: Type.Optional(Type.String({ minLength: 1 })),
  },
  { additionalProperties: false },
);
export type BackupTarget = Static<typeof OfBackups>;
export type BackupTargets = Readonly<Record<string, BackupTarget>>;

/** Empty if the file is absent. The file holds keys, so it is refused if others can read it. */
const readerOf =
  (target: typeof Target | typeof OfBackups, more: string) =>
  (path: string): BackupTargets =>
    readSecretFile(path, {
      schema: Type.Record(Type.String({ pattern: '^[a-z0-9-]{1,63}$' }), target),
      code: 'bad-backup-targets',
      expected: `names, each with endpoint (http://host:port), accessKey, secretKey, projects, buckets and optionally ${more}region, addressingStyle, caFile and timeoutSeconds`,
    }) ?? {};

export const readBackupTargets = readerOf(OfBackups, 'passphrase, ');
export const readReplicationTargets = readerOf(Target, '');

export interface BackupBucket {
  readonly target: BackupTarget;
  readonly bucket: string;
}

export const servesProject = ({ projects }: BackupTarget, project: string): boolean =>
  projects.includes(anyone) || projects.includes(project);

export function allowsBucket({ target, bucket }: BackupBucket, project: string): boolean {
  return (
    servesProject(target, project) &&
    target.buckets.some(
      (name) => name === anyone || name.replaceAll(projectPlaceholder, project) === bucket,
    )
  );
}
