/** Objects, volumes and rows for the control plane, as async functions that can cross processes. */

import {
  type BackupCalls,
  backupCalls,
  type MirrorCalls,
  mirrorCalls,
  type ReportVolumes,
  type StoredBytes,
  type VolumeService,
} from '#block-gateway';
import { readVolume, snapshotBytes } from '#block-gateway/volume-bytes';
import type { ReadPart } from '#block-gateway/volumes/read-point';
import type { SparseBytes } from '#common/system/sparse';
import { type Container, type ObjectService, releaseLifecycle } from '#objects';
import {
  type AccessParts,
  accessKeyCalls,
  bucketAccess,
  bucketAdmin,
  bucketRestores,
  bucketSettings,
  controlAuthorizer,
  iamUserAdmin,
  linkAdmin,
  mayReadObject,
  type ObjectReader,
  objectTaskAdmin,
  SiteSlots,
} from '#proxy';
import type { Code, Rows, Tables } from '#quorum';
import { auditOutboxRows } from './audit-rows.ts';
import type { Gateway } from './gateway.ts';

export type ObjectStore = ReturnType<typeof objectCalls>;

export interface VolumeCalls
  extends MirrorCalls,
    Omit<VolumeService, 'open' | 'openReadOnly' | 'close'> {
  /** Reads a read-only volume or a snapshot. */
  read(id: string, part: ReadPart): SparseBytes;
  contents(id: string, snapshot: string): Promise<StoredBytes>;
  readonly report: ReportVolumes;
}

export interface GatewayCalls
  extends Pick<Gateway, 'socketPath' | 'socketOf' | 'admit' | 'exportIscsi'> {
  readonly volumes: VolumeCalls;
  readonly backups: BackupCalls;
  readonly lostLogs: Pick<Gateway['volumes']['lostLogs'], 'list' | 'accept'>;
  readonly keys: Pick<Gateway['keys'], 'ensure' | 'copyFiles' | 'compare'>;
}

export function objectCalls(
  service: ObjectService,
  rules: Omit<AccessParts, 'objects'> & {
    readonly changes?: Int32Array;
    readonly followsMinio?: boolean;
    readonly prepareCode?: (code: Code) => Promise<void>;
  },
) {
  const { accounts, containers, workIndex, objects, keys, invalidations } = service;
  return {
    /** Whether a GET would be allowed. Without a source, for the whole account. */
    mayRead: (
      reader: ObjectReader,
      account: string,
      source: { container: Container; object: string } | undefined,
    ) => mayReadObject({ ...rules, objects: service }, reader, account, source),
    authorize: controlAuthorizer({ ...rules, objects: service }),
    buckets: bucketAdmin(service, rules),
    settings: bucketSettings(service, { ...rules, records: service.records }),
    sites: methodsOf(new SiteSlots(service, rules.clock), ['ensure']),
    restores: bucketRestores(service, rules.clock),
    tasks: objectTaskAdmin(service, rules.authenticator),
    iamUsers: iamUserAdmin({ ...rules, records: service.records, invalidations }),
    access: bucketAccess({ ...rules, objects: service }),
    links: linkAdmin({ ...rules, objects: service }),
    accounts: methodsOf(accounts, ['usage', 'listContainers']),
    containers: methodsOf(containers, ['open', 'resolve', 'create', 'list', 'makeInternal']),
    workIndex: methodsOf(workIndex, ['readCursor', 'writeCursor']),
    objects: methodsOf(objects, ['get', 'put', 'delete', 'lend', 'hold']),
    keys: methodsOf(keys, ['makeKey', 'openKey']),
    releaseLifecycle: () => releaseLifecycle(service.records),
    auditOutbox: auditOutboxRows(service.records),
    accessKeys: accessKeyCalls(service.records),
  };
}

export const rowCalls = (tables: Tables): Rows =>
  methodsOf(tables, ['get', 'put', 'delete', 'update', 'list']);

export function gatewayCalls(gateway: Gateway): GatewayCalls {
  const { volumes, socketPath } = gateway;
  return {
    socketPath,
    ...methodsOf(gateway, ['socketOf', 'admit', 'exportIscsi']),
    keys: methodsOf(gateway.keys, ['ensure', 'copyFiles', 'compare']),
    backups: backupCalls(volumes),
    lostLogs: methodsOf(volumes.lostLogs, ['list', 'accept']),
    volumes: {
      ...methodsOf(volumes, ['create', 'get', 'find', 'list', 'delete', 'usage', 'reconnect']),
      ...methodsOf(volumes, ['extend', 'change', 'rekey', 'revert', 'settleReplacement']),
      ...methodsOf(volumes, ['snapshot', 'snapshotTogether', 'findSnapshot', 'listSnapshots']),
      ...methodsOf(volumes, ['deleteSnapshot', 'backup', 'restore', 'attach', 'credentials']),
      ...methodsOf(volumes, ['listAttachments', 'detach', 'offerAttachment', 'settleAttachment']),
      ...methodsOf(volumes, ['connected', 'report', 'writers', 'releaseWriters']),
      ...methodsOf(volumes, ['holding', 'take', 'giveBack']),
      ...mirrorCalls(volumes),
      read: (id, part) => readVolume(volumes, id, part),
      contents: (id, snapshot) => snapshotBytes(volumes, id, snapshot),
    },
  };
}

function methodsOf<Name extends string, Owner extends Record<Name, (...all: never[]) => unknown>>(
  owner: Owner,
  names: readonly Name[],
): Pick<Owner, Name> {
  const bound = names.map((name) => [name, owner[name].bind(owner)]);
  return Object.fromEntries(bound);
}

/** The internal containers of the `service` project: volumes' pins, and the data of images. */
export const holdContainer = 'volumes';
export const imageContainer = 'images';
