/** Gets, lists, puts and deletes a bucket's inventory configurations. */

import { isFailure } from '#common';
import { authorField, authorFields } from '../../access/delegation.ts';
import { readDocument } from '../../body/read-document.ts';
import { changeSystem } from '../../config/bucket-document.ts';
import type { Configured } from '../../config/configured.ts';
import {
  inventoriesMax,
  inventoriesOf,
  inventoryField,
  parseInventory,
  renderInventory,
} from '../../config/inventory.ts';
import type { Operation } from '../../context.ts';
import { emptyReply, xmlReply } from '../../reply/reply.ts';
import { S3Failure } from '../../reply/s3-failure.ts';
import type { S3Request } from '../../request/request.ts';
import { xmlSchemas } from '../../xml/documents.ts';
import { parseXml } from '../../xml/parse.ts';
import { element, s3Document, wrap } from '../../xml/write.ts';

const { root } = xmlSchemas.inventory;

function idOf(request: S3Request): string {
  const id = request.query.get('id') ?? '';
  if (/^[\w.-]{1,64}$/.test(id)) return id;
  throw new S3Failure('InvalidConfigurationId');
}

export const getInventory: Operation = async (request, _services, container) => {
  const inner = inventoriesOf(container.system[inventoryField])[idOf(request)];
  if (inner === undefined) throw new S3Failure('NoSuchConfiguration');
  return xmlReply(200, s3Document(root, inner));
};

export const listInventories: Operation = async (_request, _services, container) => {
  const all = Object.values(inventoriesOf(container.system[inventoryField]));
  const inner = element('IsTruncated', false) + all.map((each) => wrap(root, each)).join('');
  return xmlReply(200, s3Document('ListInventoryConfigurationsResult', inner));
};

export const putInventory: Operation<Configured> = async (request, services, bucket) => {
  const { container } = bucket;
  const document = await readDocument(request, services.settings.documentBytesMax);
  const inventory = parseInventory(parseXml(document, xmlSchemas.inventory));
  if (inventory.id !== idOf(request)) throw new S3Failure('InvalidConfigurationId');
  try {
    await bucket.delegateInventory(inventory);
  } catch (error) {
    if (!isFailure(error, 'missing') && !isFailure(error, 'invalid')) throw error;
    throw new S3Failure('InvalidS3DestinationBucket', { cause: error });
  }
  const text = renderInventory(inventory);
  const author = authorFields(request, container.account, {
    name: `inventory ${inventory.id}`,
    text,
  });
  await changeSystem(container, services, ({ system }) => {
    const all = { ...inventoriesOf(system[inventoryField]), [inventory.id]: text };
    if (Object.keys(all).length > inventoriesMax) throw new S3Failure('TooManyConfigurations');
    return { [inventoryField]: JSON.stringify(all), ...author };
  });
  return emptyReply(200);
};

export const deleteInventory: Operation = async (request, services, container) => {
  const id = idOf(request);
  if (inventoriesOf(container.system[inventoryField])[id] === undefined)
    throw new S3Failure('NoSuchConfiguration');
  await changeSystem(container, services, ({ system }) => {
    const { [id]: _, ...rest } = inventoriesOf(system[inventoryField]);
    return { [inventoryField]: JSON.stringify(rest), [authorField(`inventory ${id}`)]: undefined };
  });
  return emptyReply(204);
};
