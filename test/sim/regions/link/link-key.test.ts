import { expect, test } from 'vitest';
import { Bandwidth } from '#replicator/regions/link/bandwidth';
import { Connection } from '#replicator/regions/link/connection';
import type { CertificateAndKey } from '#wire';
import { SimulationRun } from '../../failover/scene.ts';
import { drive } from '../../simulation/drive.ts';
import { RegionNetwork } from './network.ts';
import { type RunningMember, SimRegion } from './sim-region.ts';

const quiet = () => {};

test('peers refuse a replaced link key, also those that were cut off and replaced theirs', async () => {
  const scene = new SimulationRun({ seed: 1, days: 1 });
  const network = new RegionNetwork(scene);
  const run = <T>(work: Promise<T>) => drive(scene.clock, { failure: undefined }, work);
  const start = async (name: string) => {
    const region = new SimRegion(name, { scene, network });
    await region.createRecord();
    await run(region.start(0));
    return scene.pick(region.running);
  };
  const [paris, oslo] = [await start('paris'), await start('oslo')];
  const invite = async () => paris.link.commands['region-invite']({ name: 'paris' }, quiet);
  const { token } = await run(invite());
  await run((async () => oslo.link.commands['region-join']({ token, name: 'oslo' }, quiet))());
  await run(scene.clock.sleep(3_000));
  const poseAs = async (
    own: CertificateAndKey,
    { address, region, link, clock }: RunningMember,
  ) => {
    const target = { region, address, fingerprint: link.store.self.fingerprint, own };
    const transport = network.transportOf(paris);
    const connection = await Connection.dial({
      ...target,
      transport,
      bandwidth: new Bandwidth(clock),
    });
    return scene.attempt(() => connection.call('link/heartbeat', ['']));
  };

  const first = paris.link.store.own;
  await run(paris.link.key.replace(1));
  expect([paris.link.key.problems(), await run(poseAs(first, oslo))]).toEqual([
    [],
    'region-unknown',
  ]);
  const second = paris.link.store.own;
  await run(paris.link.key.replace(1));
  expect(paris.link.store.own).toBe(second);

  network.cuts.add('paris oslo').add('oslo paris');
  await run(scene.clock.sleep(8_000));
  for (const { link } of [paris, oslo]) await run(link.key.replace(2));
  expect(paris.link.key.problems()).toEqual([expect.stringContaining('oslo still accepts')]);
  network.cuts.clear();
  await run(scene.clock.sleep(20_000));
  expect([paris, oslo].flatMap(({ link }) => link.key.problems())).toEqual([]);
  expect(await run(poseAs(second, oslo))).toBe('region-unknown');
  expect([...scene.violations]).toEqual([]);
});
