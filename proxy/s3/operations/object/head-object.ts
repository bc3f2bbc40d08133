/** HeadObject. */

import type { Operation } from '../../context.ts';
import { describeObject, readWanted } from '../../find-object.ts';
import { withReplicationStatus } from '../../replication/status.ts';
import { planServing } from '../../reply/serve-object.ts';
import { refuseEncryptionOnRead } from '../../sse.ts';

export const headObject: Operation = async (request, services) => {
  refuseEncryptionOnRead(request.head);
  const lookup = readWanted(request, 's3:GetObject', 's3:GetObjectVersion');
  const { container, object } = await describeObject(lookup, request, services);
  const { status, headers: own } = planServing(request, container, object);
  const headers = withReplicationStatus(own, services.objects, { container, info: object });
  return { status, headers };
};
