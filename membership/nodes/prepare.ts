/** Writes the ring, certificates, salt and settings files for the processes of a cluster. */

import * as fs from 'node:fs';
import { join, resolve } from 'node:path';
import { stringify } from 'yaml';
import { Failure, type Random, randomHex, randomUuid, systemFiles } from '#common';
import type { CodingPolicy } from '#objects';
import { buildClusterRing, encodeRingFile, parseRingSpec } from '#ring';
import { createCa, issueCertificate } from '#wire';
import { writePrivate } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import { machineClock } from '../folder/machine-clock.ts';
import { portOf } from '../ports.ts';
import { withPolicyTables } from '../ring/first-table.ts';
import { nodeSocketName } from './node-socket.ts';

export interface PreparedMachine {
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly zone: number;
  readonly region?: number;
  readonly devices: number;
}

export interface PrepareOptions {
  readonly folder: string;
  readonly machines: readonly PreparedMachine[];
  readonly replicas: number;
  readonly partPower: number;
  readonly front: { readonly host: string; readonly port: number };
  /** Processes that run on the same machine use unix sockets. */
  readonly sockets: boolean;
  /** Copied into every settings file. */
  readonly settings?: unknown;
  /** The storage policies that `settings` declares. */
  readonly policies?: readonly CodingPolicy[];
}

export interface PreparedFile {
  readonly name: string;
  readonly roles: readonly string[];
  readonly file: string;
}

/** Storage nodes listen from this offset on, above the API node's ports. */
const storageOffset = 10;

/** Machines at one address, each with one device and zone, assigned to the regions round-robin. */
export function machinesAt(
  host: string,
  portBase: number,
  nodes: number,
  regions: readonly number[] = [],
): PreparedMachine[] {
  return Array.from({ length: nodes }, (_, at) => ({
    name: `storage-${at + 1}`,
    host,
    port: portBase + storageOffset + at,
    zone: at + 1,
    region: regions[at % regions.length] ?? 1,
    devices: 1,
  }));
}

export async function prepareCluster(
  options: PrepareOptions,
  random: Random,
): Promise<PreparedFile[]> {
  const folder = resolve(options.folder);
  if (fs.existsSync(folder) && fs.readdirSync(folder).length > 0) {
    throw new Failure(
      'conflict',
      'folder-not-empty',
      'The output folder is not empty. Specify a new or empty one',
      {
        facts: { folder },
      },
    );
  }
  fs.mkdirSync(join(folder, 'secrets'), { recursive: true, mode: 0o700 });
  let id = 0;
  const nodes = options.machines.map(({ name, host, port, zone, region = 1, devices }) => ({
    name,
    host,
    port,
    zone,
    region,
    // Where a node runs on another machine, its socket is not found and TCP is used.
    ...(options.sockets ? { socket: `./${name}/run/${nodeSocketName}` } : {}),
    devices: Array.from({ length: devices }, () => id++),
  }));
  writeRingOf(options, nodes, folder);
  writePrivate(systemFiles, join(folder, 'secrets', 'salt'), `${randomHex(random, 24)}\n`);
  const cluster = randomUuid(random);
  const named = [...nodes, { name: 'front', host: options.front.host }];
  await writeCertificates({ folder, cluster, named }, random);
  return writeFiles(options, nodes, folder, cluster);
}

interface StorageNode extends Required<Omit<PreparedMachine, 'devices'>> {
  readonly socket?: string;
  readonly devices: readonly number[];
}

function writeRingOf(options: PrepareOptions, nodes: readonly StorageNode[], folder: string): void {
  const devices = nodes.flatMap(({ host, port, zone, region, devices: ids }) =>
    ids.map((id) => ({
      id,
      region,
      zone,
      ip: host,
      port,
      device: deviceName(id),
      weight: 100,
    })),
  );
  const replicas = Math.min(options.replicas, devices.length);
  const spec = { part_power: options.partPower, replicas, overload: 0, devices };
  const ring = withPolicyTables(buildClusterRing(parseRingSpec(spec)), options.policies ?? []);
  writePrivate(systemFiles, join(folder, 'storage.ring.gz'), encodeRingFile(ring));
}

interface CertificatesFor {
  readonly folder: string;
  readonly cluster: string;
  readonly named: readonly { readonly name: string; readonly host: string }[];
}

async function writeCertificates(parts: CertificatesFor, random: Random): Promise<void> {
  const { folder, cluster, named } = parts;
  const signer = { clock: machineClock, random };
  const authority = await createCa({ ...signer, cluster });
  // The controller needs the CA to verify and to issue certificates.
  fs.mkdirSync(join(folder, 'front', 'secrets'), { recursive: true, mode: 0o700 });
  for (const secrets of ['secrets', 'front/secrets']) {
    writePrivate(systemFiles, join(folder, secrets, 'authority.pem'), authority.certificate);
    writePrivate(systemFiles, join(folder, secrets, 'authority.key'), authority.key);
  }
  for (const { name, host } of named) {
    const issued = await issueCertificate({ ...signer, authority, name, hosts: [host] });
    writePrivate(systemFiles, join(folder, 'secrets', `${name}.pem`), issued.certificate);
    writePrivate(systemFiles, join(folder, 'secrets', `${name}.key`), issued.key);
  }
}

function writeFiles(
  { front, settings }: PrepareOptions,
  prepared: readonly StorageNode[],
  folder: string,
  clusterId: string,
): PreparedFile[] {
  const controller = { host: front.host, port: portOf(front.port, 'hosts') };
  const shared = {
    clusterId,
    ring: './storage.ring.gz',
    secrets: './secrets',
    ...(settings === undefined ? {} : { settings }),
  };
  const nodes = prepared.map(({ zone: _zone, region: _region, ...node }) => node);
  const files: PreparedFile[] = [];
  const write = (name: string, roles: readonly string[], own: object): void => {
    const file = join(folder, `${name}.yaml`);
    const document = { ...shared, name, data: `./${name}`, ...own, nodes };
    writePrivate(systemFiles, file, stringify(document, { aliasDuplicateObjects: false }));
    files.push({ name, roles, file });
  };
  for (const { name, host, port, devices } of nodes)
    write(name, ['storage'], { host, port, devices, controller });
  write('front', ['proxy', 'controller', 'gateway'], { ...front, devices: [] });
  return files;
}
