/** What is said about alarms, in German. */
import type { PageWords } from '../en/pages.ts';

export const alarms: PageWords['alarms'] = {
  title: 'Alarme',
  empty: 'Noch wird nichts beobachtet.',
  columns: { name: 'Name', watches: 'Beobachtet', state: 'Zustand' },
  states: { ok: 'ruhig', alarm: 'Alarm', 'insufficient data': 'noch keine Messwerte' },
  off: 'aus',
  metrics: (count) => `${count} Metriken`,
  turnOff: 'Aus',
  turnOn: 'Ein',
  switchOff: (name) => `Alarm ${name} ausschalten`,
  switchOn: (name) => `Alarm ${name} einschalten`,
  delete: (name) => `Alarm ${name} löschen`,
  new: 'Einen Server beobachten',
  server: 'Server',
  above: 'Ausgelastet über, in %',
  minutes: 'So viele Minuten lang',
  url: 'Adresse, die es erfährt',
  create: 'Beobachten',
  busy: (server) => `${server} ist ausgelastet`,
  hint: 'Ohne Adresse steht der Zustand hier, und niemand erfährt davon. `openstack alarm create` beobachtet alles andere.',
};
