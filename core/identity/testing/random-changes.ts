/** Random changes through the identity API, and the resulting tokens and keys. */
import { type Clock, isoMicros, type Random, systemRandom } from '#common';
import { AtRestCipher } from '../at-rest-cipher.ts';
import { credentialIdOf } from '../rules/s3-keys.ts';
import type { IdentityTables } from '../tables.ts';
import { Keyring } from '../tokens/keyring.ts';
import { type Answer, adminToken, call, textAt } from './client.ts';
import type { Planes } from './planes.ts';

type Pool = 'domains' | 'projects' | 'users' | 'groups' | 'roles' | 'grants' | 'owned';

interface TestUser {
  readonly userId: string;
  readonly projectId: string;
  readonly token: string;
}

const password = 'sesame';

export class RandomChanges {
  readonly tokens: string[] = [];
  readonly accessKeys: string[] = [];
  /** IDs, or paths for `grants` and `owned`. Deleted ones stay, so that errors occur too. */
  readonly pools: Record<Pool, string[]> = {
    domains: [],
    projects: [],
    users: [],
    groups: [],
    roles: [],
    grants: [],
    owned: [],
  };
  private readonly planes: Planes;
  private readonly random: Random;
  private readonly clock: Clock;
  private admin = '';
  private count = 0;
  private credentials = 0;

  constructor(planes: Planes, random: Random) {
    this.planes = planes;
    this.random = random;
    this.clock = planes.clock;
  }

  async begin(): Promise<void> {
    await this.logInAdmin();
    await this.create('domains', {});
    await this.create('projects', {});
    const provider = { enabled: true, domain_id: this.any('domains') };
    await this.request('PUT', '/OS-FEDERATION/identity_providers/idp', {
      identity_provider: provider,
    });
    for (const step of [...this.additions, ...this.additions]) await step();
  }

  async logInAdmin(): Promise<void> {
    this.admin = await adminToken(this.planes.cloud);
  }

  step(): Promise<unknown> {
    return this.pick(this.random.below(5) < 3 ? this.additions : this.removals)();
  }

  pick<T>(from: readonly T[]): T {
    // Prefers recent entries, which are more likely to still exist.
    const among = from.length > 20 && this.random.below(4) > 0 ? from.slice(-6) : from;
    const one = among[this.random.below(among.length)];
    if (one === undefined) throw new Error('nothing to pick from');
    return one;
  }

  private readonly additions: readonly (() => Promise<unknown>)[] = [
    () => this.create('roles', this.maybe(4, { domain_id: this.any('domains') })),
    () => this.create('projects', { domain_id: this.any('domains') }),
    () => this.create('projects', { parent_id: this.any('projects') }),
    () => this.create('users', { password, ...this.maybe(2, { domain_id: this.any('domains') }) }),
    () => this.create('groups', {}),
    () => this.grant(`/roles/${this.any('roles')}/implies/${this.any('roles')}`),
    () => this.grant(`/groups/${this.any('groups')}/users/${this.any('users')}`),
    () => this.grant(`/projects/${this.any('projects')}/${this.holder()}`),
    () => this.grant(`/system/${this.holder()}`),
    () => {
      const pool = this.pick(['projects', 'domains'] as const);
      return this.grant(
        `/OS-INHERIT/${pool}/${this.any(pool)}/${this.holder()}/inherited_to_projects`,
      );
    },
    () => this.logIn(this.any('users'), { project: { id: this.any('projects') } }),
    () => this.logIn(this.any('users'), this.pick([{ system: { all: true } }, 'unscoped'])),
    () => this.asMember((member) => this.createKey(member)),
    () => this.asMember((member) => this.createApplicationCredential(member)),
    () => this.asMember((member) => this.createTrust(member)),
    () => this.federate(),
  ];

  private readonly removals: readonly (() => Promise<unknown>)[] = [
    () => this.request('DELETE', this.any('grants')),
    () => this.request('DELETE', this.any('owned')),
    () => this.request('DELETE', this.anyResource().path),
    () => this.update(this.anyResource(), { name: this.name() }),
    () => this.update(this.anyResource(), { enabled: this.random.below(3) > 0 }),
    () => this.request('PATCH', `/users/${this.any('users')}`, { user: { password } }),
    () => {
      const identity_provider = { enabled: this.random.below(2) > 0 };
      return this.request('PATCH', '/OS-FEDERATION/identity_providers/idp', { identity_provider });
    },
    () => this.planes.cloud.identity.endLogIn(this.pick(this.tokens)),
    () => {
      const headers = { 'x-subject-token': this.pick(this.tokens) };
      return call(this.planes.cloud, 'DELETE', '/v3/auth/tokens', { token: this.admin, headers });
    },
    () => this.planes.cloud.identity.rotateTokenKey(),
    () => this.changeAccessKey(),
    async () => {
      this.planes.clock.skip(this.random.below(1_500));
      await this.logInAdmin();
    },
    async () => {
      // Deleting a domain exercises the cascades.
      const path = `/domains/${this.any('domains')}`;
      await this.create('domains', {});
      if (this.pools.domains.length < 3) return;
      await this.request('PATCH', path, { domain: { enabled: false } });
      await this.request('DELETE', path);
    },
  ];

  private any = (pool: Pool) => this.pick(this.pools[pool]);
  private name = () => `name-${this.count++}`;
  private maybe = (oneIn: number, fields: object) => (this.random.below(oneIn) === 0 ? fields : {});
  private soon = () => this.clock.nowUs() + (60 + this.random.below(2_000)) * 1e6;

  private anyResource() {
    const pool = this.pick(['projects', 'users', 'groups', 'roles'] as const);
    return { path: `/${pool}/${this.any(pool)}`, member: pool.slice(0, -1) };
  }

  private holder(): string {
    const pool = this.pick(['users', 'groups'] as const);
    return `${pool}/${this.any(pool)}/roles/${this.any('roles')}`;
  }

  private request(
    method: string,
    path: string,
    body?: object,
    token = this.admin,
  ): Promise<Answer> {
    return call(this.planes.cloud, method, `/v3${path}`, { token, body });
  }

  private update({ path, member }: { path: string; member: string }, fields: object) {
    return this.request('PATCH', path, { [member]: fields });
  }

  private async create(pool: Pool, fields: object): Promise<void> {
    const member = pool.slice(0, -1);
    const created = await this.request('POST', `/${pool}`, {
      [member]: { name: this.name(), ...fields },
    });
    if (created.status === 201) this.pools[pool].push(textAt(created, `${member}.id`));
  }

  private async grant(path: string): Promise<void> {
    await this.request('PUT', path);
    this.pools.grants.push(path);
  }

  private async issue(identity: object, scope?: object | string): Promise<string | undefined> {
    const body = { auth: { identity, scope } };
    const answer = await call(this.planes.cloud, 'POST', '/v3/auth/tokens', { body });
    if (answer.status !== 201) return undefined;
    this.tokens.push(String(answer.headers['x-subject-token']));
    return this.tokens.at(-1);
  }

  private logIn(id: string, scope?: object | string) {
    return this.issue({ methods: ['password'], password: { user: { id, password } } }, scope);
  }

  private async asMember(act: (member: TestUser) => Promise<void>): Promise<void> {
    const [userId, projectId] = [this.any('users'), this.any('projects')];
    const roles = await this.request('GET', '/roles?name=member');
    if (roles.status !== 200) return;
    await this.grant(`/projects/${projectId}/users/${userId}/roles/${textAt(roles, 'roles.0.id')}`);
    const token = await this.logIn(userId, { project: { id: projectId } });
    if (token !== undefined) await act({ userId, projectId, token });
  }

  private async createKey({ userId, projectId, token }: TestUser): Promise<void> {
    const path = `/users/${userId}/credentials/OS-EC2`;
    const created = await this.request('POST', path, { tenant_id: projectId }, token);
    if (created.status !== 201) return;
    this.accessKeys.push(textAt(created, 'credential.access'));
    this.pools.owned.push(`${path}/${this.accessKeys.at(-1)}`);
  }

  private async changeAccessKey(): Promise<void> {
    const id = credentialIdOf(this.pick(this.accessKeys));
    const access = this.name();
    const blob = JSON.stringify({ access, secret: this.name() });
    await this.request('PATCH', `/credentials/${id}`, { credential: { blob } });
    this.accessKeys.push(access);
  }

  private async createApplicationCredential(member: TestUser): Promise<void> {
    const path = `/users/${member.userId}/application_credentials`;
    const rule = { service: 'object-store', method: this.pick(['GET', 'PUT']), path: '/v1/**' };
    const application_credential = {
      name: this.name(),
      secret: password,
      unrestricted: true,
      ...(this.credentials++ % 2 === 0 ? { access_rules: [rule] } : {}),
      ...this.maybe(2, { expires_at: isoMicros(this.soon()) }),
    };
    const created = await this.request('POST', path, { application_credential }, member.token);
    if (created.status !== 201) return;
    const id = textAt(created, 'application_credential.id');
    this.pools.owned.push(`${path}/${id}`);
    const methods = ['application_credential'];
    const token = await this.issue({ methods, application_credential: { id, secret: password } });
    if (token !== undefined) await this.createKey({ ...member, token });
  }

  private async createTrust({ userId, projectId, token }: TestUser): Promise<void> {
    const trustee = this.any('users');
    const trust = {
      trustor_user_id: userId,
      trustee_user_id: trustee,
      project_id: projectId,
      roles: [{ name: 'member' }],
      impersonation: this.random.below(2) === 0,
      ...this.maybe(2, { expires_at: isoMicros(this.soon()) }),
    };
    const created = await this.request('POST', '/OS-TRUST/trusts', { trust }, token);
    if (created.status !== 201) return;
    const id = textAt(created, 'trust.id');
    this.pools.owned.push(`/OS-TRUST/trusts/${id}`);
    await this.logIn(trustee, { 'OS-TRUST:trust': { id } });
  }

  /** Simulates a federated login: an expiring membership, and a token that carries a group. */
  private async federate(): Promise<void> {
    const { cloud, sealingKey } = this.planes;
    const db = cloud.state.db.$extendTables<IdentityTables>();
    const [userId, groupId, projectId] = [
      this.any('users'),
      this.any('groups'),
      this.any('projects'),
    ];
    const nowUs = this.clock.nowUs();
    const paths = [
      `/users/${userId}`,
      `/groups/${groupId}`,
      '/OS-FEDERATION/identity_providers/idp',
    ];
    for (const path of paths) if ((await this.request('GET', path)).status !== 200) return;
    const row = { user_id: userId, group_id: groupId, idp_id: 'idp', verified_at_us: nowUs };
    await db
      .insertInto('identity_expiring_membership')
      .values({ ...row, expires_at_us: this.soon() })
      .onConflict((conflict) => conflict.doNothing())
      .execute();
    // It raises the epoch that the row above belongs to.
    await this.create('roles', {});
    await this.grant(`/projects/${projectId}/groups/${groupId}/roles/${this.pools.roles.at(-1)}`);
    await this.logIn(userId, { project: { id: projectId } });
    const keyring = new Keyring({
      db,
      clock: this.clock,
      random: systemRandom,
      keyLifetimeS: 0,
      tokenLifetimeS: 0,
      sealer: new AtRestCipher(sealingKey, systemRandom),
    });
    await keyring.reload();
    const auditId = this.name();
    this.tokens.push(
      await keyring.sign({
        userId,
        scope: { kind: 'project', projectId },
        methods: ['mapped'],
        auditIds: [auditId, auditId],
        issuedAtUs: nowUs,
        expiresAtUs: nowUs + 14_400e6,
        federated: { idpId: 'idp', protocolId: 'openid', groupIds: [this.any('groups')] },
      }),
    );
  }
}
