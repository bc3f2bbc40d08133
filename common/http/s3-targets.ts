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
    /** Certificates that the endpoint's is checked against, beside those that everybody trusts. */
    caFile: Type.Optional(Type.String({ minLength: 1 })),
    timeoutSeconds: Type.Optional(Type.Integer({ minimum: 1, maximum: 3_600 })),
    /** Ids of the projects whose backups may go there, or `*`. */
    projects: Type.Array(Type.String({ minLength: 1 }), { minItems: 1 }),
    /** Names of buckets, `{project}` in them being the id of the backup's project, or `*`. */
    buckets: Type.Array(Type.String({ minLength: 1 }), { minItems: 1 }),
  },
  { additionalProperties: false },
);
const Targets = Type.Record(Type.String({ pattern: '^[a-z0-9-]{1,63}$' }), Target);
export type BackupTarget = Static<typeof Target>;
export type BackupTargets = Readonly<Record<string, BackupTarget>>;

/** Nothing when there is no such file; one that others may read is refused, since it holds keys. */
export const readBackupTargets = (path: string): BackupTargets =>
  readSecretFile(path, {
    schema: Targets,
    code: 'bad-backup-targets',
    expected:
      'names, each with endpoint (http://host:port), accessKey, secretKey, projects, buckets and optionally region, caFile and timeoutSeconds',
  }) ?? {};

export interface TargetPlace {
  readonly target: BackupTarget;
  readonly bucket: string;
}

export const servesProject = ({ projects }: BackupTarget, project: string): boolean =>
  projects.includes(anyone) || projects.includes(project);

export function allows({ target, bucket }: TargetPlace, project: string): boolean {
  return (
    servesProject(target, project) &&
    target.buckets.some(
      (name) => name === anyone || name.replaceAll(projectPlaceholder, project) === bucket,
    )
  );
}
