import './follower-election.ts';
import { expect, test } from 'vitest';
import { defaultsOf, Failure, noObservers, silentLogger, unlimitedMemory } from '#common';
import { createObjectService, type FeedDestination } from '#objects';
import { objectSettings } from '#objects/settings';
import { TestReplicas } from '../../quorum/testing/world.ts';
import { feedReplication } from './lazy-replication.ts';

const place = { account: 'a', name: 'c' };

function setUp() {
  const world = new TestReplicas();
  const { clock, random } = world;
  const sent: string[] = [];
  const refused = new Set(['bad']);
  const start = (process: string) => {
    const cluster = world.cluster();
    const common = {
      clock,
      random,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      settings: defaultsOf(objectSettings),
    };
    const service = createObjectService({
      ...cluster,
      ...common,
      replication: feedReplication({ open: cluster.openFeed }),
    });
    const destination: FeedDestination = {
      key: 'k',
      inFlightMax: 1,
      scan: async () => ({ names: [], next: undefined }),
      send: async (name) => {
        if (refused.has(name)) throw new Failure('denied', 'refused', 'Refused');
        sent.push(`${process} ${name}`);
      },
    };
    service.replication.register({
      name: 'test',
      remedy: '',
      destinations: ({ name, metadata }) => {
        if (refused.has(name)) throw new Failure('busy', 'unreadable', 'Unreadable');
        return metadata.on ? [destination] : [];
      },
    });
    return service;
  };
  return { world, clock, sent, refused, start };
}

test("a second process takes over the follower's backlog, and the feed is on only while needed", async () => {
  const { world, clock, sent, refused, start } = setUp();
  const surveys = () => world.device(0).calls.get('survey-feed') ?? 0;
  const first = start('first');
  const { container } = await world.run(first.containers.create(place));
  await clock.advance(10_000);
  expect(surveys()).toBe(0);

  await world.run(first.replication.follow(place));
  await world.run(first.containers.update(container, () => ({ metadata: { on: '1' } })));
  while (surveys() === 0) await clock.advance(100);
  await clock.advance(3_000);
  const second = start('second');
  const writtenUs = clock.nowUs();
  for (const name of ['bad', 'good'])
    await world.run(second.objects.put({ container, name, body: Buffer.from('abc') }));
  await clock.advance(20_000);
  expect(sent).toEqual(['first good']);
  const [job] = (await world.run(second.replication.progress())).behind;
  expect(job).toMatchObject({ pendingObjects: 1, pendingBytes: 3, errors: ['bad: Refused'] });
  expect(job?.throughUs).toBeLessThanOrEqual(writtenUs);

  await world.run(first.close());
  refused.clear();
  await clock.advance(10_000);
  expect(sent).toEqual(['first good', 'second bad']);
  expect((await second.replication.progress()).behind).toEqual([]);

  await world.run(second.containers.update(container, () => ({ metadata: {} })));
  await clock.advance(65_000);
  const before = surveys();
  await clock.advance(10_000);
  expect(surveys()).toBe(before);
  await world.run(second.close());
});

test('a container stays registered while its row cannot be read after a gap in the feed', async () => {
  const { world, clock, sent, refused, start } = setUp();
  const first = start('first');
  await world.run(first.replication.follow(place));
  const { container } = await world.run(
    first.containers.create({ ...place, metadata: { on: '1' } }),
  );
  while (!world.device(0).calls.has('survey-feed')) await clock.advance(100);
  await clock.advance(3_000);

  refused.add(place.name);
  for (const id of [0, 1, 2])
    await world.run(world.device(id).memory.survey({ what: 'feed-stop' }));
  await clock.advance(70_000);
  refused.clear();
  await clock.advance(5_000);
  await world.run(first.close());

  const second = start('second');
  await world.run(second.objects.put({ container, name: 'late', body: Buffer.from('abc') }));
  await clock.advance(20_000);
  expect(sent).toEqual(['second late']);
  await world.run(second.close());
});
