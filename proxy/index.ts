/** The Swift and S3 APIs over the object service. */

export { type ControlOperation, controlAuthorizer } from './access/control-requests.ts';
export {
  type AccessAnswer,
  type AccessList,
  type AccessParts,
  bucketAccess,
} from './access/explain/bucket-access.ts';
export type { AccessRow } from './access/explain/list-access.ts';
export { decideExport } from './access/project-state.ts';
export {
  type BucketPath,
  type BucketState,
  bucketAdmin,
  type PublicState,
} from './admin/bucket-admin.ts';
export {
  bucketRestores,
  type RestorePreview,
  type RestoreStatus,
} from './admin/bucket-restores.ts';
export { type BucketSettings, bucketSettings, type PublicBlock } from './admin/bucket-settings.ts';
export { linkAdmin } from './admin/link-admin.ts';
export { objectTaskAdmin, type TaskStatus } from './admin/object-tasks.ts';
export * from './authenticator.ts';
export type { Handler } from './exchange.ts';
export { type RequestRecord, type RequestStream, requestStreams } from './request-log/blocks.ts';
export { type RequestRates, ratesOf, type Tallies } from './request-log/rates.ts';
export { RequestRecorder } from './request-log/recorder.ts';
export { RequestLog } from './request-log/request-log.ts';
export type { RequestPage, RequestQuery } from './request-log/search.ts';
export type { LockOption } from './s3/config/bucket-options.ts';
export { accessKeyCalls } from './s3/iam/access-keys.ts';
export { type IamUserState, iamUserAdmin } from './s3/iam/user-admin.ts';
export { s3Settings, suspectS3Documents } from './s3/index.ts';
export { type TargetCalls, targetCalls } from './s3/notify/target-calls.ts';
export type { TargetComparison, TargetView } from './s3/notify/targets/target-admin.ts';
export { defaultEncryptionOf } from './s3/sse.ts';
export * from './server.ts';
export * from './settings.ts';
export { isWithoutAddress, SiteSlots } from './sites/site-slots.ts';
export { labelOf, siteUrls } from './sites/site-urls.ts';
export { mayReadObject, type ObjectReader, swiftSettings } from './swift/index.ts';
export { queueExpiry } from './swift/objects/expirer.ts';
export { type Traffic, type TrafficByContainer, TrafficCounts } from './traffic.ts';
