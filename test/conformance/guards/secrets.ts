/** Checks that a team's secrets are in no reader's response, audit record, log or live update. */
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { WebSocket } from 'ws';
import type { Json } from './calls.ts';
import { callOf, type SweptRoute } from './openstack.ts';
import { plantedSecret } from './stack.ts';
import { openClient, type SweepCloud, type Team } from './sweep-cloud.ts';

export interface LeakSearch {
  readonly world: SweepCloud;
  readonly team: Team;
  readonly reader: string;
  readonly places: readonly SweptRoute[];
  readonly dashboard: string;
  readonly data: string;
}

type Text = readonly [where: string, text: string];

export async function leaks(search: LeakSearch): Promise<string[]> {
  const { world, team, data } = search;
  const updates = await updatesOnSignal(search);
  const audit = await world.make({
    method: 'GET',
    path: '/control/v1/audit?service=orchestration&limit=20',
  });
  const logs = fs
    .readdirSync(join(data, 'log'), { withFileTypes: true })
    .filter((one) => one.isFile());
  const texts: Text[] = [
    ...(await readBy(search)),
    ...updates,
    ['the audit trail', audit.text],
    ...logs.map(
      ({ name }): Text => [`log/${name}`, fs.readFileSync(join(data, 'log', name), 'utf8')],
    ),
  ];
  const secrets = [plantedSecret, team.ids.signal?.replace(/.*\./, '') ?? ''];
  const strangers = updates.filter(
    ([who, text]) => who.includes('none') && /"(path|id)"/.test(text),
  );
  return [
    ...texts
      .filter(([, text]) => secrets.some((one) => text.includes(one)))
      .map(([where]) => `${where}: holds a secret`),
    ...strangers.map(([who, text]) => `${who}: is told ${text}`),
  ];
}

/** Sends every GET, and those of orchestration for each nested stack too. */
async function readBy({ world, team, reader: token, places }: LeakSearch): Promise<Text[]> {
  const path = `/orchestration/v1/${team.projectId}/stacks?show_nested=true`;
  const stacks = (await world.make({ method: 'GET', path, token })).json.stacks as Json[];
  const ofStacks = stacks.map(({ stack_name: name, id }) => ({
    ...team.ids,
    ':stack_name': String(name),
    ':stack_id': String(id),
  }));
  const texts: Text[] = [];
  for (const route of places.filter(({ method }) => method === 'GET'))
    for (const ids of route.path.includes(':stack_id') ? ofStacks : [team.ids]) {
      const call = callOf(route, ids, {});
      const query = route.path.endsWith(':stack_id/resources') ? '?with_detail=true' : '';
      const { text } = await world.client.call({ ...call, path: call.path + query, token });
      texts.push([`reader: ${route.name}`, text]);
    }
  return texts;
}

/** The live updates that the reader and a user without roles get when the stack is signaled. */
async function updatesOnSignal({ world, team, dashboard }: LeakSearch): Promise<Text[]> {
  const users = [`reader-${team.name}`, `none-${team.name}`];
  const pages = await Promise.all(users.map((user) => openPage(dashboard, user)));
  const updates = pages.map(async (page, at): Promise<Text> => {
    let text = '';
    await new Promise<void>((resolve, reject) => {
      page.on('close', () =>
        reject(new Error('the page was closed before it heard of the signal')),
      );
      page.on('message', (message) => {
        text += String(message);
        if (text.includes('orchestration')) resolve();
      });
    });
    page.terminate();
    return [`the page of ${users[at]}`, text];
  });
  const path = `/orchestration/v1/${team.projectId}/signals/${team.ids.signal}`;
  const { status, text } = await world.client.call({ method: 'POST', path, body: {} });
  if (status !== 200) throw new Error(`the signal: ${status} ${text}`);
  return await Promise.all(updates);
}

async function openPage(dashboard: string, username: string): Promise<WebSocket> {
  const { origin } = new URL(dashboard);
  const client = openClient(origin);
  const { headers } = await client.call({
    method: 'POST',
    path: '/session',
    headers: { 'x-pileus-dashboard': 'active' },
    body: { username, password: username },
  });
  await client.close();
  const [cookie = ''] = String(headers['set-cookie']).split(';');
  const page = new WebSocket(`${origin.replace('http', 'ws')}/live`, {
    origin,
    headers: { cookie },
  });
  await once(page, 'open');
  return page;
}
