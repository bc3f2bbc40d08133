/** The gateway's iSCSI exports. Nothing is loaded or started before the first export. */
import * as fs from 'node:fs';
import { ifThere, type Logger } from '#common';
import type { NbdServer } from '../nbd/server.ts';
import type { VolumesOfGateway } from '../volumes/volumes.ts';
import type { IscsiTargets } from './targets.ts';
import type { Portal } from './tgt.ts';

export interface IscsiTarget {
  readonly port: number;
  readonly iqn: string;
  readonly lun: number;
  readonly username: string;
  readonly password: string;
}

export interface IscsiParts extends Pick<NbdServer, 'accept'> {
  /** Has an empty file named `VOLUME.ATTACHMENT` for each export. */
  readonly folder: string;
  readonly portal: Portal;
  readonly volumes: Pick<VolumesOfGateway, 'credentials' | 'get' | 'onDetach'>;
  readonly log: Logger;
}

export type Iscsi = Pick<IscsiTargets, 'ensure' | 'close'>;

export async function openIscsi(parts: IscsiParts): Promise<Iscsi> {
  let targets: Promise<IscsiTargets> | undefined;
  const load = (): Promise<IscsiTargets> => {
    targets ??= import('./targets.ts').then((module) => new module.IscsiTargets(parts));
    return targets;
  };
  if (ifThere(() => fs.readdirSync(parts.folder))?.length) await load();
  return {
    ensure: async (volume, attachment) => (await load()).ensure(volume, attachment),
    close: async () => (await targets)?.close(),
  };
}
