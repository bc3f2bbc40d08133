/** HTTP through HAProxy on two OVN hosts. The client and the members are namespaces. */
// @needs root networks balancers bubblewrap curl openssl python3

import { expect, onTestFinished, test } from 'vitest';
import { until } from '#common/testing/until';
import { addresses, listener, Site } from '../functions/balancers/site.ts';

test('requests reach both members, from each network and through a floating IP', async () => {
  const site = await Site.open();
  onTestFinished(() => site.close());
  await site.populate();
  const insert_headers = { 'X-Forwarded-For': 'true' };
  const created = await site.create([listener('HTTP', 80, {}, { insert_headers })]);
  const [vip, floating] = [created.vip_address, await site.float(created)];

  for (const [address, from] of [
    [vip, 'client'],
    [vip, 'b'],
    [floating, 'h1'],
  ])
    await until(async () => expect(await site.answering(address, from), from).toBe('ab'));
  // OVN could balance the connections by itself, but only HAProxy adds a header.
  expect(await site.run('client', 'curl', '-sS', `${vip}/headers`)).toContain(
    `x-forwarded-for: ${addresses.client}\n`,
  );
});
