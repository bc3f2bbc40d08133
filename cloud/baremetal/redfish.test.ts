/** BMCs as they are in the field, each with one quirk. */

import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import type { BareMetalCore } from './core.ts';
import { Bmc } from './redfish.ts';
import type { NodeRow } from './tables.ts';

type Body = Record<string, unknown>;
type Answer = readonly [status: number, body?: object, headers?: Record<string, string>];
/** Returns nothing for a request that it answers like any BMC. */
type Quirk = (call: string, body: Body, headers: IncomingHttpHeaders) => Answer | false;

const system = '/redfish/v1/Systems/1';
const drive = `${system}/Media/1`;
const iso = 'http://images.example/ipxe.iso';
const link = (path: string) => ({ '@odata.id': path });
const error = (status: number, MessageId: string): Answer => [
  status,
  { error: { message: MessageId, '@Message.ExtendedInfo': [{ MessageId }] } },
];

let quirk: Quirk;
let resources: Record<string, Body>;

function answer(method: string, path: string, body: Body): Answer {
  const resource = resources[path];
  if (method === 'GET' && resource !== undefined) return [200, resource, { etag: 'W/"1"' }];
  if (method === 'PATCH' && resource !== undefined) {
    const Boot = { ...Object(resource.Boot), ...Object(body.Boot) };
    Object.assign(resource, body, { Boot });
  } else if (method === 'POST') Object.assign(resources[drive] ?? {}, body);
  else return error(404, 'Base.1.8.ResourceMissingAtURI');
  return [204];
}

const server = createServer(async (request, response) => {
  const { method = '', url = '', headers } = request;
  const body = JSON.parse((await text(request)) || '{}');
  const [status, json, more] =
    quirk(`${method} ${url}`, body, headers) || answer(method, url.replace(/\/$/, ''), body);
  response.writeHead(status, more).end(json && JSON.stringify(json));
});
beforeAll(() => once(server.listen(0, '127.0.0.1'), 'listening'));
afterAll(() => void server.close().closeAllConnections());

function bmcWith(given: Quirk, changes: Record<string, Body> = {}, parts = {}): Bmc {
  quirk = given;
  const actions = ['InsertMedia', 'EjectMedia'].map((name) => [
    `#VirtualMedia.${name}`,
    { target: `${drive}/${name}` },
  ]);
  resources = {
    '/redfish/v1/Systems': { Members: [link(system)] },
    [system]: { Boot: {}, VirtualMedia: link(`${system}/Media`) },
    [`${system}/Media`]: { Members: [link(drive)] },
    [drive]: { MediaTypes: ['CD'], Inserted: true, Actions: Object.fromEntries(actions) },
  };
  for (const [path, values] of Object.entries(changes))
    resources[path] = { ...resources[path], ...values };
  const redfish_address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const fields_json = JSON.stringify({ driver_info: { redfish_address } });
  const core = { parts, clock: { sleep: async () => {} } } as unknown as BareMetalCore;
  return new Bmc(core, { name: 'one', password: null, fields_json } as NodeRow);
}

const none: Quirk = () => false;
const preconditionFailed = error(412, 'Base.1.8.PreconditionFailed');
const starting = error(400, 'iLO.2.15.InvalidOperationForSystemState');

function notReadyFor(attempts: number): Quirk {
  let left = attempts;
  return (call) => call.startsWith('PATCH') && left-- > 0 && starting;
}

test.each<[string, Quirk, Record<string, Body>?]>([
  ['no quirk', none],
  [
    'a demand for the strong form of its ETag',
    (call, _, headers) =>
      call.startsWith('PATCH') && headers['if-match'] !== '"1"' && preconditionFailed,
  ],
  ['a refusal of any ETag', (_call, _, headers) => 'if-match' in headers && preconditionFailed],
  [
    'boot settings in a settings object',
    (call) => call === `PATCH ${system}` && error(400, 'Base.1.8.PropertyNotWritable'),
    {
      [system]: { '@Redfish.Settings': { SettingsObject: link(`${system}/SD`) } },
      [`${system}/SD`]: {
        Boot: { BootSourceOverrideTarget: 'None', BootSourceOverrideEnabled: 'Disabled' },
      },
    },
  ],
  [
    'a settings object without boot settings',
    (call) => call === `PATCH ${system}/SD` && error(400, 'Base.1.8.PropertyUnknown'),
    {
      [system]: { '@Redfish.Settings': { SettingsObject: link(`${system}/SD`) } },
      [`${system}/SD`]: {},
    },
  ],
  ['virtual media without actions', none, { [drive]: { Actions: undefined } }],
  [
    'a demand for TransferProtocolType',
    (call, body) =>
      call.endsWith('InsertMedia') &&
      body.TransferProtocolType !== 'HTTP' &&
      error(400, 'Base.1.8.ActionParameterMissing'),
  ],
  [
    'redirects within its origin',
    (call) => !call.endsWith('/') && [308, {}, { location: `${call.split(' ')[1]}/` }],
  ],
  ['refusals while the machine starts', notReadyFor(3)],
])('a node boots from virtual media behind a BMC with %s', async (_title, given, changes) => {
  const bmc = bmcWith(given, changes);
  await bmc.setMedium(iso);
  await bmc.setBootDevice('cdrom', true);
  expect(resources[drive]).toMatchObject({ Image: iso });
  expect(await bmc.bootDevice()).toEqual({ boot_device: 'cdrom', persistent: true });
});

test.each([
  ['Supermicro', 'X12DPi', ['Cd', 'UsbCd'], 'UsbCd'],
  ['Supermicro', 'ARS-111GL-NHR', ['Cd', 'UsbCd'], 'Cd'],
  ['Supermicro', 'X13DEI', ['Cd'], 'Cd'],
  ['Dell Inc.', null, ['Cd', 'UsbCd'], 'Cd'],
])('%s %s with %j boots virtual media as %s', async (Manufacturer, Model, allowed, target) => {
  const Boot = { 'BootSourceOverrideTarget@Redfish.AllowableValues': allowed };
  const bmc = bmcWith(none, { [system]: { Manufacturer, Model, Boot } });
  await bmc.setBootDevice('cdrom', false);
  expect(resources[system]?.Boot).toMatchObject({ BootSourceOverrideTarget: target });
  expect(await bmc.bootDevice()).toEqual({ boot_device: 'cdrom', persistent: false });
});

test('a BMC that stays busy is unavailable, and not misconfigured', async () => {
  await expect(bmcWith(notReadyFor(100)).setBootDevice('pxe', true)).rejects.toMatchObject({
    code: 'bmc-unreachable',
  });
});

test('a redirect to another origin, or in a circle, is not followed', async () => {
  const { port } = server.address() as AddressInfo;
  const to = (location: string) => bmcWith(() => [307, {}, { location }]).bootDevice();
  await expect(to(`https://127.0.0.1:${port}/`)).rejects.toThrow(
    withCode('bmc-refused', 'not to redfish_address'),
  );
  await expect(to('/again')).rejects.toThrow(withCode('bmc-refused', 'more than 5 times'));
});

test('a restored copy reads a BMC, and changes nothing', async () => {
  const parts = { outgoing: { isClosed: () => true } };
  const bmc = bmcWith(none, { [system]: { PowerState: 'On' } }, parts);
  expect(await bmc.power()).toBe('power on');
  await expect(bmc.setMedium(iso)).rejects.toThrow(withCode('restored-copy'));
});
