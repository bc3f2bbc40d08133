/** German texts about alarms. */
import type { PageWords } from '../en/pages.ts';

export const alarms: PageWords['alarms'] = {
  title: 'Alarme',
  empty: 'Noch keine Alarme. Erstellen Sie einen, um von hoher CPU-Last eines Servers zu erfahren.',
  columns: { name: 'Name', watches: 'Bedingung', state: 'Status' },
  states: { ok: 'OK', alarm: 'Alarm', 'insufficient data': 'Unzureichende Daten' },
  off: 'Deaktiviert',
  metrics: (count) => `${count} Metriken`,
  turnOff: 'Deaktivieren',
  turnOn: 'Aktivieren',
  switchOff: (name) => `Alarm ${name} ausschalten`,
  switchOn: (name) => `Alarm ${name} einschalten`,
  delete: (name) => `Alarm ${name} löschen`,
  'new': 'Alarm erstellen',
  server: 'Server',
  above: 'CPU-Schwellenwert in %',
  minutes: 'Dauer in Minuten',
  url: 'Webhook-URL',
  create: 'Alarm erstellen',
  busy: (server) => `Hohe CPU-Last auf ${server}`,
  hint: 'Optional. Ohne Webhook erscheint der Alarm nur im Dashboard.',
};
