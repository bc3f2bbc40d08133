/** Random files of tenants that differ in everything that bears on access, with awkward names. */
import type { Random } from '#common';

export const projects = ['\u2068no\u2069', '“a}"b: é'] as const;
export const buckets = ['010', 'yes'] as const;
export const folders = ['\u2068שכר\u2069 #', '~'] as const;
const members = ['null', 'o’n\u202e "x"'];
const iamUsers = ['1e3', 'off'];

/** Each key has one of the two. */
export const secrets = { ONE: 'first-secret', TWO: 'second-secret' };

/** A bucket that is among `all` belongs to the project at its index, modulo their number. */
export function randomFile(random: Random, all: readonly string[] = buckets) {
  const oneOf = <T>(...some: readonly T[]) => some[random.below(some.length)];
  const some = <T>(most: number, make: () => T) =>
    Array.from({ length: 1 + random.below(most) }, make);
  const each = <T>(names: readonly string[], make: (name: string, at: number) => T) =>
    Object.fromEntries(names.map((name, at) => [name, make(name, at)]));
  const arnOf = (project: string, user: string) =>
    `arn:aws:iam::\${project:${project.replace('}', '%7D')}}:user/${user}`;
  const principals = projects.flatMap((project, at) =>
    [...members, ...iamUsers.slice(at, at + 1)].map((user) => arnOf(project, user)),
  );
  const statement = (bucket: string | undefined) => ({
    Effect: oneOf('Allow', 'Deny'),
    Action: oneOf<string | string[]>('s3:GetObject', ['s3:GetObject', 's3:DeleteObject']),
    Resource: `arn:aws:s3:::${bucket}/${oneOf('', ...folders)}*`,
  });
  const policy = (make: () => object) =>
    random.below(4) === 0 ? 'none' : { Version: '2012-10-17', Statement: some(3, make) };
  const keys = (names: readonly string[], hasProject: boolean) =>
    each(names, (name) =>
      name.endsWith('2') && random.below(2) === 0
        ? undefined
        : {
            secretEnv: oneOf('ONE', 'ONE', 'TWO'),
            expires: oneOf('none', 'none', 'none', '2200-01-01', '2001-01-01'),
            suspended: name.endsWith('2') ? oneOf(true, undefined, undefined) : undefined,
            project: hasProject ? oneOf(...projects) : undefined,
          },
    );
  const enabled = () => random.below(6) > 0;
  const bucket = (name: string) => ({
    ...oneOf<object>(
      ...['off', 'read', 'list'].map((access) => ({ public: access })),
      { public: 'per-object', publicAccessBlock: [] },
      { public: 'read', publicAccessBlock: ['RestrictPublicBuckets'] },
    ),
    website: oneOf(true, false),
    grants: each([...members, ...projects.map((one, at) => `${one}:${iamUsers[at]}`)], () =>
      oneOf('none', 'none', 'read', 'write'),
    ),
    policy: policy(() => ({
      ...statement(name),
      Principal: oneOf<unknown>('*', { AWS: some(3, () => oneOf(...principals)) }),
    })),
  });
  return {
    users: each(members, (_, at) => ({
      enabled: enabled(),
      roles: each(projects, () => oneOf('none', 'reader', 'member')),
      keys: keys(keysOf(at), true),
    })),
    projects: each(projects, (_, at) => ({
      iamUsers: each(iamUsers.slice(at, at + 1), () => ({
        enabled: enabled(),
        keys: keys(keysOf(members.length + at), false),
        policies: each(['a', 'b'], () => policy(() => statement(oneOf(...all)))),
      })),
      buckets: each(
        all.filter((_, index) => index % projects.length === at),
        bucket,
      ),
    })),
  };
}

const keysOf = (user: number) => [`key-${user}-1`, `key-${user}-2`];

export const accessKeys = [...members, ...iamUsers].flatMap((_, at) => keysOf(at));
