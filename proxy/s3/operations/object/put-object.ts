/**
 * PutObject.
 *
 * 1. Validate the request before reading the body.
 * 2. Stream the body to the object service. Checksum errors throw inside the stream.
 * 3. The service writes the row last, so nothing is visible before all checks pass.
 */

import type { PutObject } from '#objects';
import { fallbackAlgorithm } from '../../body/checksum-algorithms.ts';
import { openBody } from '../../body/open-body.ts';
import type { Operation } from '../../context.ts';
import type { Archive } from '../../dispatch/targets.ts';
import { expirationHeaders } from '../../lifecycle/expiration-header.ts';
import { withSourceVersion } from '../../replication/incoming-replica.ts';
import { checksumHeaders } from '../../reply/checksum-headers.ts';
import { emptyReply } from '../../reply/reply.ts';
import { writtenVersion } from '../../reply/serve-object.ts';
import { fieldsOfWrite } from '../../reply/write-fields.ts';
import { conditionally, writeConditions } from '../../request/conditions.ts';
import { encryptionHeaders, writeKeyOf } from '../../sse.ts';

export const extractArchive: Operation<Archive> = async (request, services, archive) => {
  const { autoExtract } = await import('../../minio/auto-extract.ts');
  return await autoExtract({ request, services, archive }, putObject);
};

export const putObject: Operation = async (request, services, container) => {
  const { head, key } = request;
  const fields = withSourceVersion(
    await fieldsOfWrite(request, container, services),
    request,
    container,
  );
  const encryption = await writeKeyOf(request, container, services);
  const fallback = fallbackAlgorithm(services.settings.defaultChecksum);
  const opened = await openBody(request, fallback);
  const conditions = writeConditions(head);
  const put: PutObject = {
    // V8 copies a leading spread several times faster than a later spread.
    ...fields,
    container,
    name: key,
    body: opened.body,
    onBodyEnd: () => ({ checksums: opened.checksums() }),
    ...(opened.length === undefined ? {} : { length: opened.length }),
    ...(opened.md5 === undefined ? {} : { expectedMd5: opened.md5 }),
    ...(conditions === undefined ? {} : { conditions }),
    ...(encryption === undefined ? {} : { encryption }),
  };
  const write = () =>
    services.notifier.creating({ by: request, container, key }, 'ObjectCreated:Put', () =>
      services.objects.objects.put(put),
    );
  const { info } = await conditionally(write, conditions);
  return emptyReply(200, {
    etag: `"${info.etag}"`,
    ...checksumHeaders(info.checksums),
    ...writtenVersion(info),
    ...encryptionHeaders(info.system),
    ...expirationHeaders(container, info, request),
  });
};
