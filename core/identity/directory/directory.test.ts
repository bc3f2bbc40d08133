/** LDAP users, against a private instance of Debian's slapd. */
// @needs slapd ldap-utils openssl
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { adminToken, authBody, call, textAt } from '../testing/client.ts';
import { startTestCloud, type TestCloud } from '../testing/cloud.ts';
import { escaped } from './entries.ts';

const suffix = 'dc=example,dc=org';
const entry = (uid: string, cn: string, more: readonly string[] = [], folder = 'people') =>
  [
    `dn: uid=${uid},ou=${folder},${suffix}`,
    'objectClass: inetOrgPerson',
    `uid: ${uid}`,
    `cn: ${cn}`,
    'sn: x',
    `mail: ${uid}@example.org`,
    `userPassword: ${uid}-word`,
    ...more,
  ].join('\n');
const ldif = [
  `dn: ${suffix}\nobjectClass: dcObject\nobjectClass: organization\no: x\ndc: example`,
  `dn: ou=people,${suffix}\nobjectClass: organizationalUnit\nou: people`,
  `dn: ou=groups,${suffix}\nobjectClass: organizationalUnit\nou: groups`,
  entry('ann', 'Ann', ['employeeType: TRUE']),
  entry('bob', 'Bob (the builder)*', ['employeeType: TRUE']),
  entry('out', 'Out', ['employeeType: FALSE']),
  `dn: cn=devs,ou=groups,${suffix}\nobjectClass: groupOfNames\ncn: devs\nou: Developers\nmember: uid=ann,ou=people,${suffix}`,
  `dn: cn=enabled,ou=groups,${suffix}\nobjectClass: groupOfNames\ncn: enabled\nmember: UID=out, ou=people, ${suffix}`,
  `dn: ou=staff,${suffix}\nobjectClass: organizationalUnit\nou: staff`,
  ...Array.from({ length: 5_000 }, (_, at) => entry(`u${at}`, `u${at}`, [], 'staff')),
].join('\n\n');

let cloud: TestCloud;
let folder: string;
let slapd: ChildProcess;
let port: number;
let securePort: number;
let admin: string;
let domainId: string;

const freePort = () =>
  new Promise<number>((resolve) => {
    const probe = createServer();
    probe.listen(0, '127.0.0.1', () => {
      const address = probe.address();
      probe.close(() =>
        resolve(typeof address === 'object' && address !== null ? address.port : 0),
      );
    });
  });

async function startSlapd(): Promise<void> {
  folder = await mkdtemp(join(tmpdir(), 'pileus-slapd-'));
  await mkdir(join(folder, 'db'));
  const schemas = ['core', 'cosine', 'inetorgperson'].map(
    (name) => `include /etc/ldap/schema/${name}.schema`,
  );
  const conf = [
    ...schemas,
    'modulepath /usr/lib/ldap',
    'moduleload back_mdb',
    `pidfile ${folder}/pid`,
    'database mdb',
    `suffix "${suffix}"`,
    `rootdn "cn=root,${suffix}"`,
    'rootpw root-word',
    `directory ${folder}/db`,
    'maxsize 268435456',
    // Other accounts get the server's default limit of 500 entries, paged or not.
    `limits dn.exact="uid=ann,ou=people,${suffix}" size.pr=1000 size.prtotal=unlimited`,
    `TLSCertificateFile ${folder}/own.pem`,
    `TLSCertificateKeyFile ${folder}/own.key`,
    'access to attrs=userPassword by anonymous auth by * none',
    'access to * by * read',
    '',
  ];
  await writeFile(join(folder, 'slapd.conf'), conf.join('\n'));
  certify();
  await writeFile(join(folder, 'data.ldif'), `${ldif}\n`);
  // `-q` skips the sync after each entry.
  const add = ['-q', '-f', join(folder, 'slapd.conf'), '-l', join(folder, 'data.ldif')];
  const added = spawnSync('/usr/sbin/slapadd', add, { encoding: 'utf8' });
  if (added.status !== 0) throw new Error(`slapadd: ${added.stderr}`);
  port = await freePort();
  securePort = await freePort();
  const urls = `ldap://127.0.0.1:${port} ldaps://127.0.0.1:${securePort}`;
  slapd = spawn('/usr/sbin/slapd', ['-f', join(folder, 'slapd.conf'), '-h', urls, '-d', '0'], {
    stdio: 'ignore',
  });
}

/** Creates a certificate that the system does not trust. */
function certify(): void {
  const files = ['-keyout', join(folder, 'own.key'), '-out', join(folder, 'own.pem')];
  const names = ['-subj', '/CN=directory', '-addext', 'subjectAltName=IP:127.0.0.1'];
  const args = ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-days', '2', ...names, ...files];
  const made = spawnSync('openssl', args, { encoding: 'utf8' });
  if (made.status !== 0) throw new Error(`openssl: ${made.stderr}`);
}

/** Changes the directory as its administrator. */
function modify(change: string): void {
  const args = [
    '-x',
    '-H',
    `ldap://127.0.0.1:${port}`,
    '-D',
    `cn=root,${suffix}`,
    '-w',
    'root-word',
  ];
  const done = spawnSync('ldapmodify', args, { input: `${change}\n`, encoding: 'utf8' });
  if (done.status !== 0) throw new Error(`ldapmodify: ${done.stderr}`);
}

const logIn = (name: string, password: string, domain = 'corp') =>
  call(cloud, 'POST', '/v3/auth/tokens', { body: authBody({ name, password, domain }) });
const listed = (query = '', id = domainId) =>
  call(cloud, 'GET', `/v3/users?domain_id=${id}${query}`, { token: admin });

/** Creates an LDAP domain; returns its ID, or the error. */
async function directoryDomain(name: string, options: object) {
  const body = { domain: { name } };
  const id = textAt(await call(cloud, 'POST', '/v3/domains', { token: admin, body }), 'domain.id');
  const ldap = {
    url: `ldap://127.0.0.1:${port}`,
    suffix,
    user: `cn=root,${suffix}`,
    password: 'root-word',
    user_tree_dn: `ou=people,${suffix}`,
    user_id_attribute: 'uid',
    user_name_attribute: 'cn',
    user_enabled_attribute: 'employeeType',
    group_tree_dn: `ou=groups,${suffix}`,
    ...options,
  };
  const config = { config: { identity: { driver: 'ldap' }, ldap } };
  const put = await call(cloud, 'PUT', `/v3/domains/${id}/config`, { token: admin, body: config });
  expect(put.text).not.toContain('root-word');
  return { id, status: put.status };
}

beforeAll(async () => {
  await startSlapd();
  cloud = await startTestCloud();
  admin = await adminToken(cloud);
  const made = await directoryDomain('corp', {});
  expect(made.status).toBe(201);
  domainId = made.id;
});
afterAll(async () => {
  await cloud.close();
  const gone = new Promise((resolve) => slapd.on('close', resolve));
  slapd.kill();
  await gone;
  await rm(folder, { recursive: true });
});

describe('an LDAP domain', () => {
  it('authenticates users only by their LDAP password', async () => {
    const ann = await logIn('Ann', 'ann-word');
    expect(ann.status).toBe(201);
    for (const [name, password] of [
      ['Ann', 'bob-word'],
      ['Ann', ''],
      ['Out', 'out-word'],
      ['Nobody', 'x'],
      ['*', 'ann-word'],
      ['Ann)(uid=*', 'ann-word'],
    ] as const)
      expect((await logIn(name, password)).status, name).toBe(401);
    expect((await logIn('Bob (the builder)*', 'bob-word')).status).toBe(201);
    const again = await logIn('Ann', 'ann-word');
    expect(textAt(again, 'token.user.id')).toBe(textAt(ann, 'token.user.id'));
    const byId = await call(cloud, 'POST', '/v3/auth/tokens', {
      body: {
        auth: {
          identity: {
            methods: ['password'],
            password: { user: { id: textAt(ann, 'token.user.id'), password: 'ann-word' } },
          },
        },
      },
    });
    expect(byId.status).toBe(201);
  });

  it('lists its users, and grants roles through their groups', async () => {
    const rows = (await listed()).body.users;
    expect(rows).toMatchObject([
      { name: 'Ann', email: 'ann@example.org', enabled: true },
      { name: 'Bob (the builder)*', enabled: true },
      { name: 'Out', enabled: false },
    ]);
    const group = textAt(
      await call(cloud, 'GET', `/v3/groups?domain_id=${domainId}`, { token: admin }),
      'groups.0.id',
    );
    const role = textAt(
      await call(cloud, 'GET', '/v3/roles?name=member', { token: admin }),
      'roles.0.id',
    );
    const grant = `/v3/domains/${domainId}/groups/${group}/roles/${role}`;
    expect((await call(cloud, 'PUT', grant, { token: admin })).status).toBe(204);
    const scope = { domain: { id: domainId } };
    const scoped = (name: string, password: string) =>
      call(cloud, 'POST', '/v3/auth/tokens', {
        body: authBody({ name, password, domain: 'corp', scope }),
      });
    expect((await scoped('Ann', 'ann-word')).status).toBe(201);
    expect((await scoped('Bob (the builder)*', 'bob-word')).status).toBe(401);
  });

  it('is read-only, and follows changes in LDAP', async () => {
    const id = textAt(await listed(), 'users.0.id');
    const attempts: [string, string, unknown?][] = [
      ['PATCH', `/v3/users/${id}`, { user: { enabled: false } }],
      ['DELETE', `/v3/users/${id}`],
      ['POST', '/v3/users', { user: { name: 'new', domain_id: domainId } }],
      ['POST', '/v3/groups', { group: { name: 'new', domain_id: domainId } }],
    ];
    for (const [method, path, body] of attempts) {
      const sent = body === undefined ? {} : { body };
      const answer = await call(cloud, method, path, { token: admin, ...sent });
      expect(answer.status, `${method} ${path}`).toBe(403);
    }
    const change = await call(cloud, 'POST', `/v3/users/${id}/password`, {
      body: { user: { original_password: 'ann-word', password: 'x' } },
    });
    expect(change.status).toBe(403);
    modify(
      `dn: uid=ann,ou=people,${suffix}\nchangetype: modify\nreplace: employeeType\nemployeeType: FALSE`,
    );
    expect((await logIn('Ann', 'ann-word')).status).toBe(401);
  });

  it('is reported as unavailable while LDAP is down', async () => {
    const url = 'ldap://127.0.0.1:1';
    await call(cloud, 'PATCH', `/v3/domains/${domainId}/config/ldap/url`, {
      token: admin,
      body: { config: { url } },
    });
    expect((await logIn('Ann', 'ann-word')).status).toBe(503);
    // Other domains are unaffected.
    expect(await adminToken(cloud)).toBeDefined();
  });
});

describe('a directory of 5,000 users', () => {
  const staff = { user_tree_dn: `ou=staff,${suffix}` };
  const found = async (name: string, id: string) =>
    (await listed(`&name=${name}`, id)).body.users as { readonly enabled: boolean }[];

  it('is read in pages', async () => {
    const teller = { user: `uid=ann,ou=people,${suffix}`, password: 'ann-word' };
    const { id } = await directoryDomain('staff', { ...staff, ...teller });
    expect([await found('u0', id), await found('u4999', id)]).toMatchObject([
      [{ enabled: true }],
      [{ enabled: true }],
    ]);
  });

  it('does not disable users that a truncated search omits', async () => {
    const teller = { user: `uid=bob,ou=people,${suffix}`, password: 'bob-word' };
    const { id } = await directoryDomain('limited', { ...staff, ...teller });
    const token = (await logIn('u4999', 'u4999-word', 'limited')).headers['x-subject-token'];
    expect(await found('u0', id)).toHaveLength(1);
    expect(await found('u3000', id)).toEqual([]);
    expect(await found('u4999', id)).toMatchObject([{ enabled: true }]);
    const headers = { 'x-subject-token': String(token) };
    expect((await call(cloud, 'GET', '/v3/auth/tokens', { token: admin, headers })).status).toBe(
      200,
    );
  });
});

describe('LDAP options', () => {
  it('enables users by group membership', async () => {
    const group = {
      user_enabled_emulation: true,
      user_enabled_emulation_dn: `cn=enabled,ou=groups,${suffix}`,
    };
    const { id } = await directoryDomain('emulated', group);
    expect((await logIn('Bob (the builder)*', 'bob-word', 'emulated')).status).toBe(401);
    expect((await logIn('Out', 'out-word', 'emulated')).status).toBe(201);
    const rows = (await listed('', id)).body.users as { name: string; enabled: boolean }[];
    expect(rows.filter(({ enabled }) => enabled).map(({ name }) => name)).toEqual(['Out']);
  });

  it('fails over to the next server, and trusts a configured CA', async () => {
    const secure = `ldaps://127.0.0.1:${securePort}`;
    const bob = async (name: string, options: object) => {
      expect((await directoryDomain(name, options)).status).toBe(201);
      return (await logIn('Bob (the builder)*', 'bob-word', name)).status;
    };
    expect(await bob('two', { url: `ldap://127.0.0.1:1,ldap://127.0.0.1:${port}` })).toBe(201);
    expect(await bob('unknown', { url: secure })).toBe(503);
    expect(await bob('allowed', { url: secure, tls_req_cert: 'allow' })).toBe(201);
    const tls_cacertfile = join(folder, 'own.pem');
    expect(await bob('known', { url: secure, tls_cacertfile })).toBe(201);
    const plain = `ldap://127.0.0.1:${port}`;
    expect(await bob('upgraded', { url: plain, use_tls: 'True', tls_cacertfile })).toBe(201);
  });

  it('rejects options that would have no effect', async () => {
    expect((await directoryDomain('chasing', { chase_referrals: true })).status).toBe(403);
    expect((await directoryDomain('aliases', { alias_dereferencing: 'always' })).status).toBe(403);
  });
});

it('escapes values in filters', () => {
  expect(escaped('a)(uid=*')).toBe('a\\29\\28uid=\\2a');
  expect(escaped('\\\0')).toBe('\\5c\\00');
});
