/** Aborts the multipart uploads of a container that has just been deleted. */
import { inParallel, isFailure, messageOf } from '#common';
import type { Container } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import { uploadTable } from '../rows/tables.ts';
import { abortUpload } from './complete-upload.ts';
import { decodeUpload } from './upload-rows.ts';

/** Bounds the time that the deletion takes. */
const uploadsMax = 10_000;

/** Never fails, since the container is already deleted. `orphan-uploads.ts` finds leftovers. */
export async function abortUploadsOf(context: ObjectContext, container: Container): Promise<void> {
  const { tables, locks, log, settings } = context;
  const report = (error: unknown) => {
    if (isFailure(error, 'missing')) return;
    log.info(
      { container: container.name, reason: messageOf(error) },
      'multipart uploads left to garbage collection',
    );
  };
  try {
    const page = await tables.list({
      table: uploadTable,
      partition: container.id,
      limit: uploadsMax,
    });
    const uploads = page.entries.flatMap(({ row }) => (row ? [decodeUpload(row).upload] : []));
    await inParallel(uploads.reverse(), settings.usageInFlightMax, ({ name, uploadId }) => {
      const abort = () => abortUpload(context, { container, name, uploadId });
      return locks.within(`upload ${uploadId}`, abort).catch(report);
    });
  } catch (error) {
    report(error);
  }
}
