/** Adds a second API node to a simulated cluster, with the first one's database and secrets. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { systemClock, systemFiles, systemRandom } from '#common';
import { writePrivate } from '#membership/folder/data-folder';
import { portOf } from '#membership/ports';
import { issueCertificate } from '#wire';
import { addressAt, makeNamespace, namespaceOf } from '../../../../cli/testbed/namespaces.ts';
import { type Machine, readCluster } from '../../../../cli/testbed/test-cluster.ts';

export async function makeSecondApiNode(folder: string): Promise<Machine> {
  const name = 'front-2';
  const [first] = readCluster(folder).machines.filter((one) => one.name === 'front');
  if (first === undefined) throw new Error('the cluster has no front');
  const machine = addMachine(folder, { name, place: 3, roles: first.roles });
  const document = parse(fs.readFileSync(first.config, 'utf8')) as { port: number };
  const controller = { host: first.address, port: portOf(document.port, 'hosts') };
  const own = { name, data: `./${name}`, host: machine.address, controller };
  writePrivate(systemFiles, machine.config, stringify({ ...document, ...own }));
  const secrets = join(folder, 'secrets');
  const read = (file: string) => fs.readFileSync(join(secrets, file), 'utf8');
  const ca = { certificate: read('authority.pem'), key: read('authority.key') };
  const issued = await issueCertificate({
    authority: ca,
    name,
    hosts: [machine.address],
    clock: systemClock,
    random: systemRandom,
  });
  writePrivate(systemFiles, join(secrets, `${name}.pem`), issued.certificate);
  writePrivate(systemFiles, join(secrets, `${name}.key`), issued.key);
  fs.mkdirSync(join(folder, name), { mode: 0o700 });
  fs.symlinkSync(join(folder, first.name, 'secrets'), join(folder, name, 'secrets'));
  return machine;
}

export interface NewMachine {
  readonly name: string;
  /** The last octet of its address. */
  readonly place: number;
  readonly roles: string[];
  readonly config?: string;
}

/** Adds a machine, which is removed with the rest of the cluster. */
export function addMachine(folder: string, { name, place, roles, config }: NewMachine): Machine {
  const cluster = readCluster(folder);
  const machine = {
    name,
    roles,
    address: addressAt(cluster, place),
    namespace: namespaceOf(cluster, name),
    config: config ?? join(folder, `${name}.yaml`),
  };
  makeNamespace(cluster, name, place);
  const machines = [...cluster.machines, machine];
  writePrivate(
    systemFiles,
    join(folder, 'cluster.json'),
    `${JSON.stringify({ ...cluster, machines }, null, 2)}\n`,
  );
  return machine;
}
