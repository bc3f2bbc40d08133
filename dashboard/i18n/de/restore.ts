/** German texts about restoring a bucket. */
import type { PageWords } from '../en/pages.ts';

export const restore: PageWords['restore'] = {
  title: 'Auf einen Zeitpunkt zurücksetzen',
  undelete: 'Gelöschtes zurückholen',
  why: 'Die Änderungen werden als neue Versionen geschrieben, sodass Sie sie rückgängig machen können.',
  time: 'Zeitpunkt',
  timeHint: 'In Ihrer eigenen Zeitzone.',
  since: 'Gelöscht seit',
  sinceHint: 'Leer lassen für alle gelöschten Objekte.',
  preview: 'Vorschau',
  apply: 'Diese Änderungen ausführen',
  nothing: 'Es gibt nichts wiederherzustellen.',
  undeleted: 'Gelöschte Objekte, die zurückkehren',
  reverted: 'Objekte, die ihren früheren Inhalt erhalten',
  deleted: 'Neuere Objekte, die gelöscht werden',
  superseded: 'Belassen, wie Clients sie inzwischen schrieben',
  failed: 'Nicht wiederherstellbar',
  last: 'Letzte Wiederherstellung',
  running: 'Läuft',
  done: 'Abgeschlossen',
  cancelled: 'Abgebrochen',
  undo: 'Wiederherstellung rückgängig machen',
};
