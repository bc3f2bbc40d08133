/** Writes the copy of one object. It keeps the stored bytes wherever the destination allows. */
import { Failure } from '#common';
import {
  canClone,
  type EncryptionRequest,
  encryptedMetadataField,
  encryptionField,
  type Fields,
  isManifest,
  keyNameField,
  manifestField,
  noteExpiry,
  type ObjectInfo,
  objectOfSize,
  type PutOutcome,
  resolveContent,
  type StoredObject,
  unlimitedClaim,
  versioningOf,
  type WriteConditions,
  withClaim,
  withoutEncryption,
} from '#objects';
import { loadAccountState } from '../../access/account-state.ts';
import { findForPolicy } from '../access/bucket-rights.ts';
import { s3Principal } from '../access/s3-principal.ts';
import { defaultEncryptionOf } from '../sse.ts';
import { systemOfCopy } from './authorize-copy.ts';
import { followReferences, type References } from './references.ts';
import type { TaskPage } from './task-page.ts';
import type { Acting } from './task-requests.ts';

export interface Copying {
  readonly page: TaskPage;
  readonly acting: Acting;
  readonly info: ObjectInfo;
  readonly conditions: WriteConditions;
}

export async function writeCopy(copying: Copying): Promise<PutOutcome> {
  const { page, acting, info, conditions } = copying;
  const { task, source, destination, objects } = page;
  const { key, clock } = acting.request;
  if (info.deleteAtS !== undefined) {
    const address = { account: destination.account, container: destination.name, object: key };
    await noteExpiry({ records: objects.records, clock }, address, info.deleteAtS, {
      frees: false,
    });
  }
  const refers = isManifest(info) || info.kind === 'symlink';
  const references = refers ? await followReferences(page, await open(copying)) : {};
  const isMove = task.action === 'move';
  if (!isMove && references.refersToOthers) return await storeAssembled(copying);
  const needsEncryption =
    !refers && !(encryptionField in info.system) && defaultEncryptionOf(destination) !== undefined;
  if (references.manifest || needsEncryption || ![source, destination].every(canClone))
    return await storeAgain(copying, references);
  const system = { ...systemOfCopy(page, info, acting), ...references.system };
  // A rename frees what it takes, so a full quota does not prevent it.
  const isFree = isMove && source.id === destination.id && versioningOf(source) === 'off';
  const claim = isFree
    ? Promise.resolve(unlimitedClaim)
    : objects.quotas.claim(destination, objectOfSize(info.size));
  return await withClaim(claim, () =>
    page.clone({
      source: { container: source, name: info.name },
      modifiedUs: info.modifiedUs,
      target: { container: destination, name: key },
      systemOf: (stored) => ({ ...system, ...sealedMetadataOf(stored) }),
      conditions,
    }),
  );
}

/** `info` has the metadata in plaintext, and lacks this field. */
const sealedMetadataOf = ({ [encryptedMetadataField]: sealed }: Fields): Fields =>
  sealed === undefined ? {} : { [encryptedMetadataField]: sealed };

async function open({ page, info }: Copying): Promise<StoredObject> {
  const stored = await page.objects.objects.get({ container: page.source, name: info.name });
  if (stored.info.modifiedUs === info.modifiedUs) return stored;
  throw new Failure('conflict', 'segment-changed', 'The object was replaced meanwhile');
}

async function storeAgain(copying: Copying, { system, manifest }: References) {
  const { page, acting, info } = copying;
  const stored = await open(copying);
  const { ticket } = acting.request;
  return await store(copying, {
    body: manifest ?? stored.inline ?? ticket.paced(stored.read(0, info.size)),
    length: manifest?.length ?? info.size,
    ...(manifest === undefined && { copyOf: { object: stored } }),
    kind: info.kind === 'multipart' ? 'plain' : info.kind,
    // The checksum of a multipart object may be made of its parts' checksums.
    checksums: manifest === undefined && info.kind !== 'multipart' ? info.checksums : {},
    system: { ...systemOfCopy(page, info, acting), ...system },
  });
}

/** As in CopyObject, a large object or a symlink becomes a plain object. */
async function storeAssembled(copying: Copying): Promise<PutOutcome> {
  const { page, acting, info } = copying;
  const { objects, source } = page;
  const content = await resolveContent(
    {
      service: objects,
      mayRead: async (container, key) => {
        const { caller } = s3Principal(acting.request);
        await loadAccountState(caller, container.account, acting.services);
        const target = { key, info: await findForPolicy(objects, container, key) };
        acting.need('s3:GetObject', container, target);
      },
    },
    await open(copying),
    source.account,
  );
  const { size, read } = await content.assemble();
  const system = Object.entries(systemOfCopy(page, info, acting)).filter(
    ([name]) => name !== manifestField && !/^(slo|symlink)-/.test(name),
  );
  const { deleteAtS } = info;
  const { deleteAtS: _, ...shown } = content.stored.info;
  const described = { ...shown, ...(deleteAtS !== undefined && { deleteAtS }) };
  return await store(
    { ...copying, info: described },
    {
      body: acting.request.ticket.paced(read(0, size)),
      length: size,
      system: Object.fromEntries(system),
    },
  );
}

type Put = Parameters<TaskPage['objects']['objects']['put']>[0];
type Content = Pick<Put, 'body' | 'length' | 'copyOf' | 'kind' | 'checksums'> & {
  readonly system: Fields;
};

async function store({ page, acting, info, conditions }: Copying, content: Content) {
  const { objects, destination } = page;
  const { contentType, metadata, headers, deleteAtS } = info;
  const isPlain = (content.kind ?? 'plain') === 'plain';
  const wanted = encryptionOf(info) ?? (isPlain ? defaultEncryptionOf(destination) : undefined);
  return await objects.objects.put({
    ...{ container: destination, name: acting.request.key, conditions },
    ...{ contentType, metadata, headers, ...(deleteAtS !== undefined && { deleteAtS }) },
    ...content,
    system: withoutEncryption(content.system),
    ...(wanted && { encryption: await objects.encryption.forWrite(wanted) }),
  });
}

function encryptionOf({ system }: ObjectInfo): EncryptionRequest | undefined {
  const { [encryptionField]: kind, [keyNameField]: keyName } = system;
  if (kind !== 'AES256' && kind !== 'aws:kms') return undefined;
  const metadata = encryptedMetadataField in system;
  return { kind, metadata, ...(keyName !== undefined && { keyName }) };
}
