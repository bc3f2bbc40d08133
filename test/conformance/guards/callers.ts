/** The sweep's unauthorized callers, with their credentials and the IDs that they use. */
import { type BucketFixture, keyOf, type Signer } from './objects.ts';
import type { Caller, CallerName } from './probe.ts';
import { projectScope, type SweepCloud, type Team } from './sweep-cloud.ts';

export async function callersOf(world: SweepCloud, team: Team, other: Team): Promise<Caller[]> {
  const { projectId } = team;
  const elsewhere = `beside-${team.name}`;
  const domain = await world.create('/v3/domains', 'domain', { name: elsewhere });
  const person = async (name: string, more = {}) =>
    await world.create('/v3/users', 'user', { name, password: name, ...more });
  const [rita, none, mia] = [`reader-${team.name}`, `none-${team.name}`, 'manager'];
  await person(none);
  await world.grant(`projects/${projectId}`, await person(rita), 'reader');
  await world.grant(`domains/${domain}`, await person(mia, { domain_id: domain }), 'manager');
  const reader = await world.logIn(rita, rita, projectScope(team.name));
  const manager = await world.logIn(mia, mia, { domain: { id: domain } }, elsewhere);
  return [
    { name: 'nobody', token: undefined, isNobody: true },
    { name: 'without roles', token: await world.logIn(none, none), isNobody: false },
    { name: 'reader', token: reader, isNobody: false },
    { name: 'other member', token: other.token, isNobody: false },
    { name: 'other manager', token: manager, isNobody: false },
    { name: 'confined', token: await confined(world, team), isNobody: true },
    { name: 'ended', token: await ended(world, team), isNobody: true },
  ];
}

/** A credential restricted to one request, which the sweep does not send. */
async function confined(world: SweepCloud, team: Team): Promise<string> {
  const access_rules = [{ service: 'image', method: 'GET', path: '/v2/nothing' }];
  const { token } = await credential(world, team, { name: 'confined', access_rules });
  return token;
}

async function ended(world: SweepCloud, team: Team): Promise<string> {
  const { token, id } = await credential(world, team, { name: 'ended' });
  const path = `/v3/users/${team.userId}/application_credentials/${id}`;
  await world.make({ method: 'DELETE', path, token: team.token });
  return token;
}

async function credential(world: SweepCloud, { userId, token: own }: Team, fields: object) {
  const path = `/v3/users/${userId}/application_credentials`;
  const body = { application_credential: fields };
  const { json } = await world.make({ method: 'POST', path, token: own, body });
  const created = json.application_credential as { readonly id: string; readonly secret: string };
  const token = await world.proven({
    methods: ['application_credential'],
    application_credential: { id: created.id, secret: created.secret },
  });
  return { token, id: created.id };
}

/** The same callers with S3 keys. Those without a project or with access rules have none. */
export async function signersOf(
  world: SweepCloud,
  callers: readonly Caller[],
  team: Team,
  { box, own }: { readonly box: BucketFixture; readonly own: BucketFixture },
): Promise<Signer[]> {
  const named = (name: CallerName): Caller => {
    const caller = callers.find((one) => one.name === name);
    if (caller === undefined) throw new Error(`no caller ${name}`);
    return caller;
  };
  const reader = named('reader');
  const { id: readerId } = await world.owner(reader.token ?? '');
  const created = await credential(world, team, { name: 'for S3', unrestricted: true });
  const late = await keyOf(world, team.userId, team.projectId, created.token);
  const path = `/v3/users/${team.userId}/application_credentials/${created.id}`;
  await world.make({ method: 'DELETE', path, token: team.token });
  return [
    { caller: named('nobody'), key: undefined },
    { caller: reader, key: await keyOf(world, readerId, team.projectId, reader.token ?? '') },
    { caller: named('other member'), key: own.key },
    { caller: named('without roles'), key: box.powerless },
    { caller: named('ended'), key: late },
  ];
}
