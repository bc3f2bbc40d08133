/**
 * `pileus join TOKEN`: makes this machine a storage node.
 *
 *  1. The controller presents its CA, which must match the token. Nothing is sent before that.
 *  2. Over a connection verified by that CA, the machine sends the token's secret.
 *  3. The machine receives a name, device IDs and a certificate, and writes them with a settings
 *     file.
 */

import * as fs from 'node:fs';
import type { ConnectionOptions, PeerCertificate, TLSSocket } from 'node:tls';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { stringify } from 'yaml';
import {
  type Clock,
  Failure,
  messageOf,
  type ProcessContext,
  silentLogger,
  systemFiles,
  systemNet,
} from '#common';
import { connectWithinCluster, serveCalls } from '#wire';
import type { ClusterPort } from '../cluster-port.ts';
import { alpn, tlsTo } from '../cluster-port.ts';
import { checkNewDisks } from '../disks/new-disks.ts';
import { dataFolder, writePrivate } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import { linkDevice } from '../folder/link-device.ts';
import { machineClock } from '../folder/machine-clock.ts';
import { fingerprintOf } from '../tls/certificates.ts';
import { version } from '../version.ts';
import { type Invitation, parseToken } from './join-tokens.ts';

export interface JoinOptions {
  readonly data: string;
  /** By default the address from which the machine reaches the controller. */
  readonly host: string | undefined;
  readonly port: number;
  /** The disks' mount points. If empty, one device is created in the data folder. */
  readonly devices: readonly string[];
  readonly allowShared?: boolean | undefined;
}

const Welcome = Type.Object({
  clusterId: Type.String({ minLength: 8, maxLength: 64 }),
  name: Type.String({ pattern: '^[a-z0-9-]{1,63}$' }),
  devices: Type.Array(Type.Integer({ minimum: 0, maximum: 65_534 })),
  authority: Type.String(),
  certificate: Type.String(),
  key: Type.String(),
});

/** Returns the settings file of the node. */
export async function joinCluster(token: string, options: JoinOptions): Promise<string> {
  const { host, port, authority, secret } = parseToken(token);
  const folder = dataFolder(options.data);
  const file = folder.path('node.yaml');
  if (fs.existsSync(file)) {
    const message = `This node has already joined a cluster (${file}). Use another data folder to join again`;
    throw new Failure('conflict', 'joined-already', message);
  }
  await checkNewDisks(folder, { paths: options.devices, allowShared: options.allowShared });
  const controller = { host, port };
  const socket = await connectTrusted({ ...controller, authority }, alpn.join, {
    clock: machineClock,
    net: systemNet,
  });
  const ownHost = options.host ?? socket.localAddress;
  let refused: string | undefined;
  const calls = {
    joining: async () => ({
      secret,
      version,
      host: ownHost,
      port: options.port,
      devices: Math.max(1, options.devices.length),
    }),
    refused: async (args: unknown) => {
      refused = String((args as { readonly why?: unknown }).why);
      return {};
    },
    welcome: async (args: unknown) => {
      if (!Value.Check(Welcome, args)) {
        const message =
          'The controller sent an invalid join response. Check that all nodes run compatible releases';
        throw new Failure('invalid', 'bad-welcome', message);
      }
      const { clusterId, name, devices } = args;
      fs.mkdirSync(folder.path('secrets'), { recursive: true, mode: 0o700 });
      options.devices.forEach((path, at) => {
        linkDevice(folder, { clusterId, device: deviceName(devices[at] ?? 0), path });
      });
      writePrivate(systemFiles, folder.path('secrets', 'authority.pem'), args.authority);
      writePrivate(systemFiles, folder.path('secrets', `${name}.key`), args.key);
      writePrivate(systemFiles, folder.path('secrets', `${name}.pem`), args.certificate);
      const own = { clusterId, name, data: '.', secrets: './secrets', devices, controller };
      writePrivate(systemFiles, file, stringify({ ...own, host: ownHost, port: options.port }));
      return {};
    },
  };
  await serveCalls(socket, calls, { clock: machineClock, log: silentLogger }).ended;
  if (refused !== undefined) throw new Failure('denied', 'not-admitted', refused);
  if (!fs.existsSync(file)) {
    const message = 'The controller ended the connection; see its log';
    throw new Failure('unreachable', 'not-admitted', message);
  }
  return file;
}

export async function connectTrusted(
  { host, port, authority: fingerprint }: Omit<Invitation, 'secret'>,
  protocol: string,
  { clock, net }: Pick<ProcessContext, 'clock' | 'net'>,
): Promise<TLSSocket> {
  const controller = { host, port };
  const common: ConnectionOptions = { minVersion: 'TLSv1.3', ALPNProtocols: [protocol] };
  const unverified = net.connectTls({ ...controller, ...common, rejectUnauthorized: false });
  const shown = await connected(unverified, controller, clock);
  const chain = shown.getPeerCertificate(true);
  shown.destroy();
  const issuer = chain.issuerCertificate?.raw;
  if (issuer === undefined || fingerprintOf(issuer) !== fingerprint) {
    const message =
      'The controller at this address did not issue this token. Check the address, or create a new token';
    throw new Failure('denied', 'wrong-controller', message);
  }
  checkClock([chain, chain.issuerCertificate], clock.nowUs() / 1000);
  const pem = `-----BEGIN CERTIFICATE-----\n${issuer.toString('base64')}\n-----END CERTIFICATE-----\n`;
  const options = { ...tlsTo(controller, pem), ...common };
  return connected(
    connectWithinCluster(options, { authority: pem, clock }, net),
    controller,
    clock,
  );
}

/** TLS would refuse these certificates too, but without saying which time it used. */
export function checkClock(
  chain: readonly Pick<PeerCertificate, 'valid_from' | 'valid_to'>[],
  nowMs: number,
): void {
  const fromMs = Math.max(...chain.map((one) => Date.parse(one.valid_from)));
  const toMs = Math.min(...chain.map((one) => Date.parse(one.valid_to)));
  if (nowMs < fromMs || nowMs > toMs) {
    const [now, from, to] = [nowMs, fromMs, toMs].map((ms) => new Date(ms).toISOString());
    const message = `This machine's clock shows ${now}, but the cluster's certificate is valid from ${from} to ${to}. Correct the clock and join again. If it is right, run \`pileus status\` in the cluster`;
    throw new Failure('conflict', 'clocks-disagree', message);
  }
}

const connectMsMax = 15_000;

function connected(
  socket: TLSSocket,
  { host, port }: ClusterPort,
  clock: Clock,
): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const limit = clock.after(connectMsMax, () =>
      socket.destroy(new Error(`no answer from ${host}:${port}`)),
    );
    socket.once('secureConnect', () => {
      limit.cancel();
      if (!socket.destroyed) resolve(socket);
    });
    socket.once('error', (error) =>
      reject(
        new Failure(
          'unreachable',
          'no-controller',
          `The controller is unreachable (${messageOf(error)}). Check that it is running and that its port is open`,
          {
            cause: error,
          },
        ),
      ),
    );
  });
}
