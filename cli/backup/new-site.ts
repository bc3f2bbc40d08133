/**
 * Detaches an unpacked backup from its lost hardware, so that the next start is a first start with
 * the restored database and keys.
 *
 * The cluster gets a new ID. A disk or member of the lost site that reappears then counts as
 * foreign, and its ring, whose epoch is higher, cannot replace the new ring.
 */

import * as fs from 'node:fs';
import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { resolve } from 'node:path';
import { parseDocument } from 'yaml';
import { systemFiles, systemRandom } from '#common';
import { readOperatorFile } from '#common/documents/operator-file';
import { type ClusterFile, newCluster } from '#membership/folder/cluster-file';
import { type DataFolder, entriesOf, writePrivate } from '#membership/folder/data-folder';
import { newSiteMarkerPath } from '#membership/folder/restore-marker';
import { isWildcard } from '#membership/ports';
import { sharedCopyPath } from '#membership/tls/own-certificate';
import { settingsSections } from '#server/settings';
import { migrateDocument } from '#server/settings-migration';

/** The entries of a data folder that mean nothing without its disks and machines. */
export const ofLostSite =
  /^(ring|member-id|node\.yaml|hosts|hosts\.json|clock\.json|iscsi|gateway|replicator|positions)$/;
/** The next start issues these certificates again, under the same CA. */
const machineCertificates = /^(member|controller|public)\.(pem|key)$/;

/** Returns notes for the operator. */
export function prepareNewSite(folder: DataFolder, restored: DataFolder, old: ClusterFile) {
  for (const name of fs.readdirSync(restored.root))
    if (ofLostSite.test(name)) fs.rmSync(restored.path(name), { recursive: true });
  for (const name of entriesOf(systemFiles, restored.path('secrets')))
    if (machineCertificates.test(name)) fs.rmSync(restored.path('secrets', name));
  const notes = [
    'The cloud starts again on this machine alone. Name its empty disks with `up --device`; otherwise the devices are folders in the data folder.',
    ...dropSettings(folder, restored),
  ];
  const local = 'settings.local.yaml';
  if (fs.existsSync(restored.path(local))) {
    fs.renameSync(restored.path(local), restored.path(`${local}.old`));
    notes.push(`The former machine's ${local} is not used. It is kept as ${local}.old.`);
  }
  const host = isOwnAddress(old.host) ? old.host : '127.0.0.1';
  if (host !== old.host)
    notes.push(`It will listen on ${host}, and not on ${old.host}. Choose with \`up --host\`.`);
  const cluster = { ...newCluster(systemRandom, { host, portBase: old.portBase }), only: old.only };
  writePrivate(systemFiles, restored.path('pileus.json'), `${JSON.stringify(cluster, null, 2)}\n`);
  writePrivate(systemFiles, newSiteMarkerPath(restored), '');
  return notes;
}

const isOwnAddress = (host: string): boolean =>
  isWildcard(host) ||
  /^(127\.[\d.]+|localhost)$/.test(host) ||
  Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === host));

/** Removes the settings that name files, addresses and machines which are not here. */
function dropSettings(folder: DataFolder, restored: DataFolder): string[] {
  const path = restored.path('settings.yaml');
  if (!fs.existsSync(path)) return [];
  const document = parseDocument(readOperatorFile(path));
  // The start reports the error with its line.
  if (document.errors.length > 0) return [];
  migrateDocument(document);
  const placeOf = (key: string) => (document.has(key) ? [key] : key.split('.'));
  const textOf = (key: string) => String(document.getIn(placeOf(key)) ?? '');
  const exists = (file: string) =>
    [
      file,
      resolve(folder.root, file),
      resolve(restored.root, file.replace(`${folder.root}/`, '')),
    ].some((one) => fs.existsSync(one));
  const pair = { certificateFile: textOf('api.certificateFile'), keyFile: textOf('api.keyFile') };
  const isLost = (key: string, text: string): boolean => {
    if (['cloud.peers', 'cloud.peerSecretFile', 'network.tunnelNic'].includes(key)) return true;
    if (key === 'api.publicHost') return isIP(text) !== 0 && !isOwnAddress(text);
    if (/^api\.(certificate|key)File$/.test(key))
      return !Object.values(pair).every(exists) && !fs.existsSync(sharedCopyPath(restored, pair));
    return /(File|Folder|Program)$/.test(key) && !exists(text);
  };
  const lost = Object.entries(settingsSections)
    .flatMap(([section, all]) => Object.keys(all).map((name) => `${section}.${name}`))
    .filter((key) => textOf(key) !== '' && isLost(key, textOf(key)));
  const notes = lost.map(
    (key) => `Removed the setting ${key} (${textOf(key)}), which belonged to the former machine.`,
  );
  for (const key of lost) document.deleteIn(placeOf(key));
  if (lost.length > 0) writePrivate(systemFiles, path, String(document));
  if (textOf('state.url') !== '')
    notes.push(
      'Restore your PostgreSQL database before the start, and check the setting state.url.',
    );
  return notes;
}
