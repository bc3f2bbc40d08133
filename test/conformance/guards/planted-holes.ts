/**
 * Mutation test of the sweep: removes each authorization check from a copy of the sources, and
 * prints the request that detects it. `node test/conformance/guards/planted-holes.ts [name…]` exits
 * with 1 if a hole is not detected.
 */
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

interface Hole {
  readonly name: string;
  readonly file: string;
  /** The part of the sweep that must detect it. */
  readonly in: readonly string[];
  readonly from: string;
  readonly to: string;
}

const holes: readonly Hole[] = [
  {
    name: 'readers taken for members: secrets of stacks',
    file: 'cloud/orchestration/resources/screen.ts',
    in: ['orchestration'],
    from: "request.may('stacks:export',",
    to: "request.may('stacks:show',",
  },
  {
    name: 'a page without a project hears paths',
    file: 'cloud/dashboard/live.ts',
    in: ['orchestration'],
    from: 'else if (projectId === undefined) socket.send(hint);',
    to: 'else if (projectId === undefined) socket.send(whole);',
  },
  {
    name: 'a rule that lets everybody: keys of other users',
    file: 'cloud/identity/policies.ts',
    in: ['identity'],
    from: "['ec2_create_credential', 'ec2_delete_credential'],",
    to: "['ec2_create_credential', 'ec2_delete_credential'], ''), ...named([],",
  },
  {
    name: 'credentials that go on after their end',
    file: 'cloud/identity/contexts.ts',
    in: ['identity'],
    from: 'if (credential === undefined) return undefined;',
    to: 'if (credential === undefined) return context;',
  },
  {
    name: 'credentials that are good for more than they say',
    file: 'cloud/identity/rules/access-rules.ts',
    in: ['identity'],
    from: 'return request !== undefined && rules.some((rule) => covers(rule, request));',
    to: 'return true;',
  },
  {
    name: 'a lookup that does not ask whose it is: networks',
    file: 'cloud/network/model/enforcement.ts',
    in: ['network'],
    from: 'throw notFound(resource.kind, id);\n  return { document',
    to: 'resource.kind;\n  return { document',
  },
  {
    name: 'an attribute that may be changed: pools of subnets',
    file: 'cloud/network/resources/subnets.ts',
    in: ['network'],
    from: 'subnetpool_id: decided(orNull(text(36)), { put: false }),',
    to: 'subnetpool_id: decided(orNull(text(36))),',
  },
  {
    name: 'a handler that forgets its rule: the automatic topology',
    file: 'cloud/network/resources/auto-topology.ts',
    in: ['network'],
    from: 'if (!actor.may(rule, { project_id: project }))',
    to: 'if (project === undefined)',
  },
  {
    name: 'a route for whoever has a token: backups',
    file: 'cloud/volume/resources/backups/backups.ts',
    in: ['volume'],
    from: "policy: 'backup:delete'",
    to: "policy: 'any-token'",
  },
  {
    name: 'a check that is left out: images',
    file: 'cloud/image/images/access.ts',
    in: ['image'],
    from: '  enforce(request, image, rule);\n  return image;',
    to: '  return image;',
  },
  {
    name: 'a rule of other rules that forgets the role: secrets',
    file: 'cloud/secret/policies.ts',
    in: ['key-manager'],
    from: "secret_project_member: 'role:member and rule:secret_project_match'",
    to: "secret_project_member: 'rule:secret_project_match'",
  },
  {
    name: 'roles that do not count: buckets',
    file: 'proxy/s3/access/access.ts',
    in: ['objects'],
    from: 'if (isOwner(who, container.account)) return true;',
    to: 'if (isOwnAccount(who, container.account)) return true;',
  },
  {
    name: 'no list taken for an open one: containers',
    file: 'proxy/swift/access/access.ts',
    in: ['objects'],
    from: "if (acl === undefined || acl === '') return false;",
    to: "if (acl === undefined || acl === '') return true;",
  },
  {
    name: 'whoever has a key manages users',
    file: 'proxy/s3/iam/checks.ts',
    in: ['objects'],
    from: 'if (identity.policies === undefined) return isOwner({ identity, referer: undefined }, account);',
    to: 'if (identity.policies === undefined) return true;',
  },
];

const root = join(import.meta.dirname, '../../..');
const left = new Set(['.git', '.cache', '.runtime', 'data', 'node_modules', 'bench', 'docs']);

function copyInto(folder: string): void {
  for (const name of fs.readdirSync(root))
    if (!left.has(name))
      // The launcher uses these timestamps to see that the packages are installed.
      fs.cpSync(join(root, name), join(folder, name), {
        recursive: true,
        preserveTimestamps: true,
      });
  for (const name of ['node_modules', '.runtime'])
    fs.symlinkSync(join(root, name), join(folder, name));
}

/** The sweep's findings for the copy with this hole. */
function search(folder: string, { file, from, to, in: services }: Hole): string | undefined {
  const path = join(folder, file);
  const source = fs.readFileSync(path, 'utf8');
  if (!source.includes(from)) throw new Error(`${file} no longer holds: ${from}`);
  fs.writeFileSync(path, source.replace(from, to));
  try {
    const script = join(folder, 'test/conformance/guards/print.ts');
    const run = spawnSync(
      process.execPath,
      ['--disable-warning=ExperimentalWarning', script, ...services],
      { cwd: folder, encoding: 'utf8', maxBuffer: 64 * 1024 * 1024 },
    );
    const lines = run.stdout.split('\n').filter((line) => line.startsWith('! '));
    if (run.status !== 0 && lines.length === 0) throw new Error(run.stderr.slice(-2_000));
    return lines[0];
  } finally {
    fs.writeFileSync(path, source);
  }
}

const filters = process.argv.slice(2);
const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-hole-'));
try {
  copyInto(folder);
  for (const hole of holes) {
    if (filters.length > 0 && !filters.some((word) => hole.name.includes(word))) continue;
    const findings = search(folder, hole);
    console.log(
      `${findings === undefined ? 'NOT FOUND' : 'found'} | ${hole.name} | ${findings?.slice(2, 240) ?? ''}`,
    );
    if (findings === undefined) process.exitCode = 1;
  }
} finally {
  fs.rmSync(folder, { recursive: true, force: true });
}
