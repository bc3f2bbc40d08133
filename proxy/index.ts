/** The Swift and S3 APIs over the object service. */

export * from './authenticator.ts';
export type { ListeningServer } from './http-server.ts';
export { type S3Settings, s3Settings, suspectS3Documents } from './s3/index.ts';
export type { ForeignStores } from './s3/replication/foreign-stores.ts';
export { defaultEncryptionOf } from './s3/sse.ts';
export * from './server.ts';
export * from './settings.ts';
export {
  mayReadObject,
  type ObjectReader,
  type SwiftSettings,
  swiftSettings,
} from './swift/index.ts';
export { queueExpiry } from './swift/objects/expirer.ts';
export { type Traffic, type TrafficByContainer, TrafficCounts } from './traffic.ts';
