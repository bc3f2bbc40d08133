/** The S3 API: parses requests, calls the object service and renders responses. */

export { AccessLog } from './access-log.ts';
export { startS3Work } from './background.ts';
export { createS3Handler, type S3Options } from './handler.ts';
export { Accounts } from './iam/accounts.ts';
export { queryActions } from './iam/query-api.ts';
export { createNotifier } from './notify/create-notifier.ts';
export type { Notifier } from './notify/notifier.ts';
export { withNotifications } from './notify/swift-notifications.ts';
export { openTargets } from './notify/targets/open-targets.ts';
export { createS3Refusal } from './request/refuse-early.ts';
export { routes as s3Routes } from './routes.ts';
export { type S3Settings, s3Settings } from './settings.ts';
export { suspectS3Documents } from './suspect-documents.ts';
