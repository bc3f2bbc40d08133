/** German texts about alarms. */
import type { PageWords } from '../en/pages.ts';

export const alarms: PageWords['alarms'] = {
  empty: 'Noch keine Alarme. Erstellen Sie einen, um von hoher CPU-Last eines Servers zu erfahren.',
  columns: { watches: 'Bedingung' },
  states: { ok: 'OK', alarm: 'Alarm', 'insufficient data': 'Unzureichende Daten' },
  metrics: (count) => `${count} Metriken`,
  server: 'Server',
  above: 'CPU-Schwellenwert in %',
  minutes: 'Dauer in Minuten',
  url: 'Webhook-URL',
  create: 'Alarm erstellen',
  busy: (server) => `Hohe CPU-Last auf ${server}`,
  hint: 'Optional. Ohne Webhook erscheint der Alarm nur im Dashboard.',
  since: 'Seit',
};
