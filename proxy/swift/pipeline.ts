/** Composes Swift's middleware in the configured order. */
import type { SwiftSettings } from './settings.ts';
import { createAccountQuotas } from './stages/account-quotas.ts';
import { createAccountStatus } from './stages/account-status.ts';
import { createBulk } from './stages/bulk.ts';
import { createContainerQuotas } from './stages/container-quotas.ts';
import { createContainerSync } from './stages/container-sync.ts';
import { createCopy } from './stages/copy.ts';
import { createCors } from './stages/cors.ts';
import { createEtagQuoter } from './stages/etag-quoter.ts';
import { createExpirer } from './stages/expirer.ts';
import { createFormPost } from './stages/form-post.ts';
import { createNameCheck } from './stages/name-check.ts';
import { createRateLimit } from './stages/rate-limit.ts';
import { createReadOnly } from './stages/read-only.ts';
import type { CreateStage } from './stages/stage.ts';
import { createStaticWeb } from './stages/static-web.ts';
import { createTempUrl } from './stages/temp-url.ts';
import { createVersionedWrites } from './stages/versioned-writes.ts';
import type { SwiftHandler, SwiftServices } from './swift-request.ts';

const stages: Readonly<Record<SwiftSettings['pipeline'][number], CreateStage | undefined>> = {
  'account-status': createAccountStatus,
  'name-check': createNameCheck,
  'etag-quoter': createEtagQuoter,
  'container-sync': createContainerSync,
  cors: createCors,
  ratelimit: createRateLimit,
  tempurl: createTempUrl,
  formpost: createFormPost,
  'read-only': createReadOnly,
  staticweb: createStaticWeb,
  bulk: createBulk,
  copy: createCopy,
  'container-quotas': createContainerQuotas,
  'account-quotas': createAccountQuotas,
  'versioned-writes': createVersionedWrites,
  expirer: createExpirer,
  // Handled before the path is parsed, in `host-names.ts` and `service-endpoints.ts`.
  'cname-lookup': undefined,
  'domain-remap': undefined,
  crossdomain: undefined,
  recon: undefined,
};

export function composeStages(services: SwiftServices, last: SwiftHandler): SwiftHandler {
  return services.swift.pipeline.reduceRight<SwiftHandler>((next, name) => {
    const stage = stages[name]?.(services);
    return stage === undefined ? next : (request) => stage(request, next);
  }, last);
}
