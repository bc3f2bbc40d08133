/** German texts about networks. */
import type { PageWords } from '../en/pages.ts';

export const networks: PageWords['networks'] = {
  title: 'Netzwerke',
  name: 'Name',
  addresses: 'Subnetze',
  out: 'Externes Gateway',
  'new': 'Neues Netzwerk',
  leadsOut: 'Router zum externen Netzwerk hinzufügen',
  delete: (name) => `${name} löschen`,
  deleteWhy:
    'Der Router wird mitgelöscht, sofern er keine anderen Netzwerke bedient. Trennen Sie zuerst alle Server.',
  diagram: 'Topologie',
  choose:
    'Wählen Sie zwei Ressourcen oder ziehen Sie eine auf die andere, um sie zu verbinden oder zu trennen.',
  chosen: (name) => `${name} ist gewählt. Womit soll es verbunden, wovon getrennt werden?`,
  open: (name) => `${name} öffnen`,
  drawn: (count) => `Die Topologie zeigt die ersten ${count} Ressourcen jedes Typs.`,
  newRouter: 'Router erstellen',
  kinds: { router: 'Router', server: 'Server', network: 'Netzwerk', outside: 'extern' },
  connect: (one, other) => `${one} mit ${other} verbinden`,
  disconnect: (one, other) => `${one} von ${other} trennen`,
  plan: 'Geplante Änderungen',
  apply: 'Anwenden',
  forget: 'Verwerfen',
};
