/**
 * Other systems that backups may go to: buckets of S3 endpoints, another Pileus among them. `backup-targets.yaml` in the data folder
 * names them, with their keys and with whom they are for; a backup whose container is `TARGET:BUCKET` goes there.
 */
import { type Static, Type } from 'typebox';
import { Failure } from '#common';
import { readSecretFile } from '#common/documents/secret-file';

const anyone = '*';
const projectWord = '{project}';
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

/** Names that S3 has; nothing that leads a signed request to another place. */
const bucketName = /^[a-z0-9](?:[a-z0-9-]|\.(?!\.)){1,61}[a-z0-9]$/;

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

/** Where `TARGET:BUCKET` leads; nothing for the name of a container, which has no colon. */
export function findPlace(targets: BackupTargets, container: string): TargetPlace | undefined {
  const cut = container.indexOf(':');
  if (cut < 0) return undefined;
  const name = container.slice(0, cut);
  const target = Object.hasOwn(targets, name) ? targets[name] : undefined;
  const bucket = container.slice(cut + 1);
  if (target === undefined)
    throw noPlace(`there is no backup target ${name}; ask the operator for the configured targets`);
  if (!bucketName.test(bucket))
    throw noPlace(
      `${bucket} is not a valid bucket name; use 3 to 63 lower-case letters, digits, dots and hyphens`,
    );
  return { target, bucket };
}

/** Throws `invalid` or `denied` when no new backup of the project may go there. */
export function checkPlace(targets: BackupTargets, project: string, container: string): void {
  const place = findPlace(targets, container);
  if (place === undefined) return;
  const { projects } = place.target;
  // The same words as for a target that is not there: whom it serves is the operator's affair.
  if (!projects.includes(anyone) && !projects.includes(project))
    throw noPlace(
      `there is no backup target ${container.slice(0, container.indexOf(':'))}; ask the operator for the configured targets`,
    );
  if (!allows(place, project))
    throw noPlace(
      `this project may not use bucket ${place.bucket} of that target; ask the operator for the allowed buckets`,
    );
}

export function allows({ target, bucket }: TargetPlace, project: string): boolean {
  return (
    (target.projects.includes(anyone) || target.projects.includes(project)) &&
    target.buckets.some(
      (name) => name === anyone || name.replaceAll(projectWord, project) === bucket,
    )
  );
}

function noPlace(why: string): Failure {
  return new Failure('invalid', 'bad-backup-place', why);
}
