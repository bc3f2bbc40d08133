/** Copies, moves and deletions that the server carries out. */
import type { PageWords } from '../en/pages.ts';

export const objectTasks: PageWords['objectTasks'] = {
  title: 'Aufgaben',
  actions: {
    rename: 'Umbenennen',
    copy: 'Kopieren',
    move: 'Verschieben',
    delete: 'Löschen',
    'delete-bucket': 'Bucket löschen',
  },
  to: (place) => `nach ${place}`,
  checking: (count) => `Objekte werden geprüft: bisher ${count}.`,
  counts: (done, total) => `Erledigt: ${done} von ${total}.`,
  waiting: 'Der Speicher ist ausgelastet. Die Aufgabe läuft von selbst weiter.',
  stopping: 'Wird angehalten …',
  stopped: 'Angehalten. Wiederholen Sie die Aktion, um sie zu beenden.',
  left: (count) => `Unverändert geblieben: ${count}`,
  problem: (key, cause) => `${key}: ${cause}`,
  onServer: 'Der Server erledigt diese Aufgabe, auch wenn Sie den Tab schließen.',
  inBackground: 'Im Hintergrund fortsetzen',
  refused: (code) => `Der Speicher hat dies abgelehnt (${code}).`,
  causes: {
    SourceChanged: 'Es wurde inzwischen geschrieben.',
    TargetExists: 'Am Ziel hat ein anderes Objekt diesen Namen.',
    ObjectLocked: 'Es ist gesperrt, und das Ziel hat kein Object Lock.',
    AccessDenied: 'Eine Richtlinie oder eine Sperre lässt dies nicht zu.',
    QuotaExceeded: 'Das Kontingent des Buckets oder des Projekts ist aufgebraucht.',
    XMinioStorageFull: 'Der Speicher ist voll.',
    NoSuchKey: 'Die ausgewählten Objekte existieren nicht mehr.',
    NoSuchBucket: 'Der Bucket existiert nicht mehr.',
    BucketNotEmpty: 'Inzwischen sind Objekte hinzugekommen. Löschen Sie den Bucket erneut.',
    RequesterGone: 'Ihr Zugriff auf das Projekt endete vor dem Ende der Aufgabe.',
  },
};
