/** The image service (Glance v2). */
export type { SourceObject, SourceReader } from '#core/api';
export { imageMigrations } from '#core/schemas/image/migrations/index';
export { imageSettings } from '#core/schemas/image/settings';
export type { ContentStore, ImageVolumes, UserObjects } from './content/interfaces.ts';
export { type Download, download, postToAllowedHost } from './content/web-download.ts';
export { createImages, type Images } from './images.ts';
export type { LocalImage, LocalImages } from './local.ts';
export { checkInjection } from './tasks/injection.ts';
export { currentImageUsage } from './usage.ts';
