/** The file by which `pileus restore` tells the next start. It is stored beside the database, where no backup picks it up. */
import type { DataFolder } from './data-folder.ts';

export const markerPathIn = (folder: DataFolder): string => folder.path('state', 'restored');
