import { expect, test } from 'vitest';
import { HeartbeatReports } from '#membership/members/mesh/heartbeat-reports';
import { FakeMembers } from '../testing/fake-members.ts';
import { AddressLease } from './address-lease.ts';

test('a holder that restarts at once gets no vote for the claim of its former process', async () => {
  const members = new FakeMembers(['a', 'b', 'c']);
  const [{ clock }, reports] = [members, new HeartbeatReports()];
  let isConnected = true;
  const peers = { ...members.peersOf('b'), isReachable: () => isConnected };
  new AddressLease({ peers, reports, clock, voted: () => {} });
  const expectVote = (votesForCaller: boolean) =>
    expect(reports.write('a')).toMatchObject({ 'virtual-ip': { votesForCaller } });
  await clock.advance(5_000);
  reports.read('a', { 'virtual-ip': { claim: 'holder' } }, clock.monotonicMs());
  expectVote(true);

  await clock.advance(2_000);
  isConnected = false;
  expectVote(false);
  // Its roles are not open yet, so it answers without a report.
  isConnected = true;
  reports.read('a', {}, clock.monotonicMs());
  expectVote(false);
});
