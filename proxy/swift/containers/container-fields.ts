/** A container's system fields, and the headers that set, remove and return them. */

import { type Container, type Fields, syncToField } from '#objects';
import { isPublicEntry, readAclField, writeAclField } from '../../access/entries.ts';
import { bindNames, shownFields, storedIn } from '../../access/names/bind-names.ts';
import type { Bound } from '../../access/names/holders.ts';
import type { Exchange } from '../../exchange.ts';
import { publicAccessOf } from '../../s3/access/bucket-rights.ts';
import { cleanAcl } from '../access/container-acl.ts';
import { toFields } from '../metadata.ts';
import { refusal } from '../refusal.ts';
import { applyQuoting } from '../stages/etag-quoter.ts';
import { type ContainerRequest, headerOf, type OperationServices } from '../swift-request.ts';
import { fromHeader, toHeader } from '../text.ts';
import { checkSyncTo } from './sync-realms.ts';
import { applyVersioning } from './versions-enabled.ts';
import { readVersionsLocation, versioningFields } from './versions-location.ts';

export const syncKeyField = 'sync-key';

interface Rule {
  readonly header: string;
  readonly shown: string;
  readonly field: string;
  /** The header is rejected unless this stage is in the pipeline. */
  readonly stage?: string;
  readonly clean: (text: string, services: OperationServices) => string;
}

const rules: readonly Rule[] = [
  {
    header: 'x-container-read',
    shown: 'X-Container-Read',
    field: readAclField,
    clean: (text) => cleanAcl('x-container-read', text),
  },
  {
    header: 'x-container-write',
    shown: 'X-Container-Write',
    field: writeAclField,
    clean: (text) => cleanAcl('x-container-write', text),
  },
  {
    header: 'x-container-sync-to',
    shown: 'X-Container-Sync-To',
    field: syncToField,
    stage: 'container-sync',
    clean: (text, { swift }) => checkSyncTo(text, swift),
  },
  {
    header: 'x-container-sync-key',
    shown: 'X-Container-Sync-Key',
    field: syncKeyField,
    stage: 'container-sync',
    clean: (text) => text,
  },
];

export function applyFields(
  exchange: Exchange,
  present: Fields,
  services: OperationServices,
): Fields {
  const next = new Map(Object.entries(present));
  for (const { header, field, clean, stage } of rules) {
    const removal = header.replace('x-', 'x-remove-');
    if (headerOf(exchange, removal)) next.delete(field);
    const value = headerOf(exchange, header);
    if (value === undefined) continue;
    if (value !== '' && stage !== undefined && !services.offers.has(stage))
      throw refusal(
        'precondition-failed',
        `${header} is disabled on this cluster. Omit the header, or ask the operator to enable the feature.`,
      );
    const text = fromHeader(value);
    if (text === undefined) throw refusal('bad-request', 'Metadata must be valid UTF-8');
    const cleaned = clean(text, services);
    const isAcl = field === readAclField || field === writeAclField;
    const isPublic = isAcl && cleaned.split(',').some(isPublicEntry);
    if (isPublic && publicAccessOf(present).blockPublicAcls)
      throw refusal(
        'forbidden',
        'Public access to the container is blocked. Remove the public entries from the ACL, or turn off BlockPublicAcls with the S3 API.',
      );
    if (cleaned === '') next.delete(field);
    else next.set(field, cleaned);
  }
  const location = readVersionsLocation(exchange, services);
  if (location !== undefined) {
    for (const field of versioningFields) next.delete(field);
    for (const [field, value] of Object.entries(location)) next.set(field, value);
  }
  const fields = applyVersioning(exchange, toFields(next), services);
  return services.offers.has('etag-quoter') ? applyQuoting(exchange, 'Container', fields) : fields;
}

const aclFields = [readAclField, writeAclField] as const;

/** Binds the names in the ACLs that the request sets. */
export async function bindAcls(
  { exchange, path }: ContainerRequest,
  services: OperationServices,
): Promise<Bound> {
  const bound = new Map<string, string | undefined>();
  for (const { header, field: name, clean } of rules) {
    const field = aclFields.find((one) => one === name);
    const removal = headerOf(exchange, header.replace('x-', 'x-remove-')) ? '' : undefined;
    const value = headerOf(exchange, header) ?? removal;
    if (field === undefined || value === undefined) continue;
    const system = { [field]: clean(fromHeader(value) ?? '', services) };
    bound.set(field, await bindNames(services, storedIn({ account: path.account, system }, field)));
  }
  return bound;
}

export async function writeFields(
  headers: Record<string, string | number>,
  container: Container,
  services: OperationServices,
): Promise<void> {
  const system = await shownFields(services, container, aclFields);
  for (const { shown, field } of rules) {
    const value = system[field];
    if (value) headers[shown] = toHeader(value);
  }
}
