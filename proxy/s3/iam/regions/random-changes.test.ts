/**
 * Random changes of IAM in three regions, under cuts, crashes, rollbacks and replacements. After
 * each round the regions must agree with each other and with a model of facts such as "user U is in
 * group G":
 *
 * - A fact keeps its value until an acknowledged request changes it.
 * - If the regions' last requests agree, it has their value.
 * - If they differ and a region that was cut off took it away, it is false.
 * - A deletion of a key or an entity is final, and ends the facts about it.
 */
// @slow
import { expect, test } from 'vitest';
import { seedsOf } from '#common/testing/cases';
import { IamFailure } from '../iam-failure.ts';
import { policyArn } from '../policy-arns.ts';
import {
  account,
  allow,
  type Credentials,
  credentialsIn,
  type IamRegions,
  policyOf,
  type TestRegion,
  withRegions,
} from './testing/iam-regions.ts';

const PolicyDocument = policyOf(allow('s3:GetObject'));

/** A fact is its words, among them the IDs of the entities and keys that it is about. */
class Model {
  readonly deleted = new Set<string>();
  readonly keys: Credentials[] = [];
  private facts = new Set<string>();
  private readonly requested = new Map<string, Map<TestRegion, boolean>>();

  note(region: TestRegion, fact: string, value: boolean): void {
    this.requested.set(fact, (this.requested.get(fact) ?? new Map()).set(region, value));
  }

  /** Checks the facts after a round, and adopts them where either value is right. */
  settle(actual: ReadonlySet<string>, cutOff: readonly TestRegion[]): void {
    const expected = [...new Set([...this.facts, ...this.requested.keys()])].filter((fact) => {
      if (fact.split(' ').some((word) => this.deleted.has(word))) return false;
      const requests = this.requested.get(fact);
      if (requests === undefined) return true;
      const values = new Set(requests.values());
      if (values.size === 1) return values.has(true);
      const isRevoked = this.facts.has(fact) && cutOff.some((at) => requests.get(at) === false);
      return !isRevoked && actual.has(fact);
    });
    expect([...actual].sort()).toEqual(expected.sort());
    this.facts = new Set(actual);
    this.requested.clear();
  }
}

async function entitiesOf({ accounts: { store } }: TestRegion) {
  const all = async <E>(entities: AsyncIterable<E>) => {
    const found: E[] = [];
    for await (const entity of entities) found.push(entity);
    return found;
  };
  return {
    users: await all(store.users.all(account)),
    groups: await all(store.groups.all(account)),
    policies: await all(store.policies.all(account)),
  };
}

async function factsOf(region: TestRegion, keys: readonly Credentials[]): Promise<Set<string>> {
  const { users, groups, policies } = await entitiesOf(region);
  const facts = [...users, ...groups, ...policies].map(({ id }) => `${id} exists`);
  expect(new Set(facts).size).toBe(facts.length);
  for (const { id, attached, policies: inline } of [...users, ...groups]) {
    for (const arn of attached)
      facts.push(`${id} has ${policies.find((one) => policyArn(account, one) === arn)?.id}`);
    for (const name of Object.keys(inline)) facts.push(`${id} inline ${name}`);
  }
  for (const { id, groups: names = [], tags = {} } of users) {
    for (const name of names) facts.push(`${id} in ${groups.find((one) => one.name === name)?.id}`);
    for (const name of Object.keys(tags)) facts.push(`${id} tag ${name}`);
  }
  for (const key of keys) {
    const found = await region.authenticate(key);
    if (found !== undefined) facts.push(`${found.identity.userId} signs ${key.accessKey}`);
  }
  return new Set(facts);
}

async function changeAtRandom({ random }: IamRegions, region: TestRegion, model: Model) {
  const pick = <T>(items: readonly T[]) => items[random.below(items.length || 1)];
  const { users, groups, policies } = await entitiesOf(region);
  const [user, group, policy] = [pick(users), pick(groups), pick(policies)];
  const name = pick(['a', 'b', 'c', 'd']) ?? '';
  const [UserName = '', GroupName = ''] = [user?.name, group?.name];
  const PolicyArn = policy === undefined ? '' : policyArn(account, policy);
  const AccessKeyId = pick(user?.keys ?? [])?.id ?? '';
  const isGrant = random.below(2) === 0;
  const idOf = (kind: string) => region.touched.get(`iam-${kind}`) ?? '';
  const set = async (actions: string, form: Record<string, string>, fact: () => string) => {
    await region.run(actions.split('/')[isGrant ? 0 : 1] ?? '', form);
    model.note(region, fact(), isGrant);
  };
  const create = async (kind: string, action: string, form: Record<string, string>) => {
    await region.run(action, form);
    model.note(region, `${idOf(kind)} exists`, true);
  };
  const remove = async (kind: string, action: string, form: Record<string, string>) => {
    await region.run(action, form);
    model.deleted.add(idOf(kind));
  };
  const deleteKey = async (id: string) => {
    await region.run('DeleteAccessKey', { UserName, AccessKeyId: id });
    model.deleted.add(id);
  };
  const changes = [
    () => create('user', 'CreateUser', { UserName: name }),
    () => create('group', 'CreateGroup', { GroupName: name }),
    () => create('policy', 'CreatePolicy', { PolicyName: name, PolicyDocument }),
    () => remove('group', 'DeleteGroup', { GroupName }),
    () => remove('policy', 'DeletePolicy', { PolicyArn }),
    async () => {
      for (const { id } of user?.keys ?? []) await deleteKey(id);
      await remove('user', 'DeleteUser', { UserName });
    },
    () => region.run('UpdateUser', { UserName, NewUserName: name }),
    () => region.run('UpdateGroup', { GroupName, NewGroupName: name }),
    async () => {
      const key = credentialsIn(await region.run('CreateAccessKey', { UserName }));
      model.keys.push(key);
      model.note(region, `${idOf('user')} signs ${key.accessKey}`, true);
    },
    () => deleteKey(AccessKeyId),
    () =>
      set(
        'UpdateAccessKey/UpdateAccessKey',
        { UserName, AccessKeyId, Status: isGrant ? 'Active' : 'Inactive' },
        () => `${idOf('user')} signs ${AccessKeyId}`,
      ),
    () =>
      set(
        'AddUserToGroup/RemoveUserFromGroup',
        { UserName, GroupName },
        () => `${idOf('user')} in ${idOf('group')}`,
      ),
    () =>
      set(
        'AttachGroupPolicy/DetachGroupPolicy',
        { GroupName, PolicyArn },
        () => `${idOf('group')} has ${isGrant ? idOf('policy') : policy?.id}`,
      ),
    () =>
      set(
        'PutUserPolicy/DeleteUserPolicy',
        { UserName, PolicyName: 'p', PolicyDocument },
        () => `${idOf('user')} inline p`,
      ),
    async () => {
      await region.run('TagUser', { UserName, 'Tags.member.1.Key': name });
      model.note(region, `${idOf('user')} tag ${name}`, true);
    },
  ];
  try {
    await pick([...changes, ...changes.slice(0, 1), ...changes.slice(8)])?.();
  } catch (error) {
    if (!(error instanceof IamFailure)) throw error;
  }
}

test.each(seedsOf({ usual: 4, all: 100 }))('regions agree with the model, seed %i', (seed) =>
  withRegions(seed, async (world) => {
    const { random, clock } = world;
    const model = new Model();
    const rollBacks = new Map<TestRegion, () => void>();
    for (const name of ['paris', 'oslo', 'rome']) world.join(name);
    for (let round = 0; round < 6; round++) {
      const cutOff = world.regions.filter(() => random.below(2) === 0);
      for (const region of cutOff) region.isCut = true;
      const client = async (region: TestRegion) => {
        for (let change = 0; change < 12; change++) {
          await changeAtRandom(world, region, model);
          await clock.sleep(random.below(2) * random.below(300));
          if (random.below(15) === 0) region.restart();
        }
      };
      await Promise.all(world.regions.map(client));
      await world.heal();

      const victim = world.regions[random.below(3)] ?? expect.unreachable();
      const fate = random.below(4);
      if (fate === 0) rollBacks.get(victim)?.();
      if (fate === 1) {
        victim.kill();
        world.remove(victim);
        world.join(victim.name);
      }
      await world.heal();
      for (const region of world.regions)
        if (!rollBacks.has(region)) rollBacks.set(region, region.snapshot());
      const facts = await Promise.all(world.regions.map((region) => factsOf(region, model.keys)));
      expect(facts).toEqual(Array(3).fill(facts[0]));
      model.settle(facts[0] ?? new Set(), cutOff);
    }
    expect(model.keys).not.toEqual([]);
  }),
);
