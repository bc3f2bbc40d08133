/** A Redfish (DMTF DSP0266) client with basic authentication. No error contains the password. */
import Type, { type Static } from 'typebox';
import { Value } from 'typebox/value';
import type { Dispatcher } from 'undici';
import { dispatcherFor, isFailure, messageOf, pollUntil } from '#common';
import { type BareMetalCore, labelOf } from './core.ts';
import { bareMetalFailure } from './failures.ts';
import { fieldsOf, isTrue, passwordMask } from './node-fields.ts';
import type { NodeRow, PowerState } from './tables.ts';

export const bootTargets = { pxe: 'Pxe', disk: 'Hdd', cdrom: 'Cd', bios: 'BiosSetup' } as const;
export type BootDevice = keyof typeof bootTargets;

const requestMs = 30_000;
const responseBytesMax = 1024 * 1024;
const powerChangeMs = 60_000;
const mediaMax = 16;

const Link = Type.Object({ '@odata.id': Type.String() });
const Resource = Type.Partial(
  Type.Object({
    Members: Type.Array(Link),
    PowerState: Type.Unknown(),
    Boot: Type.Record(Type.String(), Type.Unknown()),
    Actions: Type.Record(Type.String(), Type.Object({ target: Type.Optional(Type.String()) })),
    VirtualMedia: Link,
    Links: Type.Object({ ManagedBy: Type.Optional(Type.Array(Link)) }),
    MediaTypes: Type.Array(Type.String()),
    Inserted: Type.Unknown(),
  }),
);
type Resource = Static<typeof Resource> & { readonly path: string; readonly etag: unknown };

let unverified: Dispatcher | undefined;

export class Bmc {
  private readonly core: BareMetalCore;
  private readonly node: NodeRow;
  private readonly signal: AbortSignal | undefined;

  constructor(core: BareMetalCore, node: NodeRow, signal?: AbortSignal) {
    this.core = core;
    this.node = node;
    this.signal = signal;
  }

  /** A machine that is still powering off counts as on. */
  async power(): Promise<PowerState> {
    const { PowerState: state } = await this.system();
    if (typeof state !== 'string') throw this.refusal('reports no power state');
    return state === 'Off' ? 'power off' : 'power on';
  }

  async setPower(state: PowerState): Promise<void> {
    if ((await this.power()) === state) return;
    await this.reset(state === 'power on' ? 'On' : 'ForceOff');
    if (!(await this.reaches(state, powerChangeMs)))
      throw bareMetalFailure(
        'bmc-unreachable',
        `Node ${labelOf(this.node)} did not ${state} in time. Check its BMC.`,
      );
  }

  /** Presses the power button. Returns whether the machine went off in time. */
  async shutDown(timeoutMs: number): Promise<boolean> {
    if ((await this.power()) === 'power on') await this.reset('GracefulShutdown');
    return this.reaches('power off', timeoutMs);
  }

  async reset(ResetType: 'On' | 'ForceOff' | 'GracefulShutdown' | 'Nmi'): Promise<void> {
    await this.act(await this.system(), 'ComputerSystem.Reset', { ResetType });
  }

  async bootDevice(): Promise<{ boot_device: string | null; persistent: boolean }> {
    const { Boot = {} } = await this.system();
    const entry = Object.entries(bootTargets).find(
      ([, target]) => target === Boot.BootSourceOverrideTarget,
    );
    return {
      boot_device: entry?.[0] ?? null,
      persistent: Boot.BootSourceOverrideEnabled === 'Continuous',
    };
  }

  async setBootDevice(device: BootDevice, persistent: boolean): Promise<void> {
    const { path, etag } = await this.system();
    const Boot = {
      BootSourceOverrideTarget: bootTargets[device],
      BootSourceOverrideEnabled: persistent ? 'Continuous' : 'Once',
    };
    await this.request('PATCH', path, { body: { Boot }, etag });
  }

  /** Ejects the virtual CD, and inserts `url` if given. */
  async setMedium(url: string | undefined): Promise<void> {
    const drive = await this.virtualDrive();
    if (drive.Inserted === true) await this.act(drive, 'VirtualMedia.EjectMedia', {});
    if (url !== undefined) await this.act(drive, 'VirtualMedia.InsertMedia', { Image: url });
  }

  private async virtualDrive(): Promise<Resource> {
    const system = await this.system();
    const manager = system.Links?.ManagedBy?.[0];
    const media =
      system.VirtualMedia ?? (manager && (await this.get(manager['@odata.id'])).VirtualMedia);
    const members = (media && (await this.get(media['@odata.id'])).Members) ?? [];
    for (const member of members.slice(0, mediaMax)) {
      const drive = await this.get(member['@odata.id']);
      if (drive.MediaTypes?.some((type) => type === 'CD' || type === 'DVD')) return drive;
    }
    throw this.refusal('has no virtual CD drive');
  }

  private async reaches(state: PowerState, timeoutMs: number): Promise<boolean> {
    const polling = {
      clock: this.core.clock,
      everyMs: 1_000,
      limitMs: timeoutMs,
      signal: this.signal,
    };
    return (await pollUntil(polling, async () => (await this.power()) === state)) ?? false;
  }

  private async system(): Promise<Resource> {
    const { redfish_system_id: path } = fieldsOf(this.node).driver_info;
    if (path !== undefined) return this.get(path);
    const { Members = [] } = await this.get('/redfish/v1/Systems');
    if (Members[0] === undefined || Members.length > 1)
      throw this.refusal(`has ${Members.length} systems, and redfish_system_id is not set`);
    return this.get(Members[0]['@odata.id']);
  }

  private async act({ Actions }: Resource, action: string, body: object): Promise<void> {
    const target = Actions?.[`#${action}`]?.target;
    if (target === undefined) throw this.refusal(`lacks the action ${action}`);
    await this.request('POST', target, { body });
  }

  private async get(path: string): Promise<Resource> {
    const { text, etag } = await this.request('GET', path, {});
    try {
      const resource: unknown = JSON.parse(text);
      if (Value.Check(Resource, resource)) return { ...resource, path, etag };
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
    }
    throw this.refusal(`did not answer ${path.slice(0, 255)} with a Redfish resource`);
  }

  /** The origin is always the configured one, whatever the BMC links or redirects to. */
  private async request(
    method: 'GET' | 'POST' | 'PATCH',
    path: string,
    { body, etag }: { body?: object; etag?: unknown },
  ) {
    const { node, core } = this;
    const {
      redfish_address: address = '',
      redfish_username: user,
      redfish_verify_ca = true,
    } = fieldsOf(node).driver_info;
    const origin = URL.parse(address.includes('://') ? address : `https://${address}`)?.origin;
    if (origin === undefined) throw this.refusal('has no valid redfish_address');
    const password =
      node.password === null ? '' : await core.parts.passwords.decrypt(node.uuid, node.password);
    const credentials = Buffer.from(`${user}:${password}`).toString('base64');
    const dispatcher = await (isTrue(redfish_verify_ca)
      ? dispatcherFor(origin)
      : unverifiedDispatcher());
    try {
      const response = await dispatcher.request({
        origin,
        path,
        method,
        body: body === undefined ? null : JSON.stringify(body),
        headers: {
          accept: 'application/json',
          'odata-version': '4.0',
          ...(body && { 'content-type': 'application/json' }),
          ...(user && { authorization: `Basic ${credentials}` }),
          ...(typeof etag === 'string' && { 'if-match': etag }),
        },
        signal: AbortSignal.any([
          AbortSignal.timeout(requestMs),
          ...(this.signal ? [this.signal] : []),
        ]),
      });
      let text = '';
      for await (const chunk of response.body) {
        text += String(chunk);
        if (text.length > responseBytesMax) throw this.refusal('sent an oversized response');
      }
      const status = response.statusCode;
      if (status < 300) return { text, etag: response.headers.etag };
      if (status === 401 || status === 403)
        throw this.refusal('rejected the user name or password');
      const redacted = text
        .replaceAll(credentials, passwordMask)
        .replaceAll(password || passwordMask, passwordMask);
      const answer = `answered ${status} to ${method} ${path.slice(0, 255)} (${/"message":\s*"([^"]{1,200})/i.exec(redacted)?.[1] ?? 'no message'})`;
      throw status >= 500 || status === 409 ? new Error(`it ${answer}`) : this.refusal(answer);
    } catch (error) {
      if (isFailure(error)) throw error;
      throw bareMetalFailure(
        'bmc-unreachable',
        `The BMC of node ${labelOf(node)} at ${origin} is unavailable: ${messageOf(error)}. Check the BMC and the node's driver_info.`,
      );
    }
  }

  private refusal(cause: string): Error {
    return bareMetalFailure(
      'bmc-refused',
      `The BMC of node ${labelOf(this.node)} ${cause}. Check the node's driver_info.`,
    );
  }
}

async function unverifiedDispatcher(): Promise<Dispatcher> {
  const { Agent } = await import('undici');
  unverified ??= new Agent({ connect: { rejectUnauthorized: false } });
  return unverified;
}
