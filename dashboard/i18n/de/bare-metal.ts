/** German texts about bare-metal nodes. */
import type { PageWords } from '../en/pages.ts';

export const bareMetal: PageWords['bareMetal'] = {
  empty:
    'Noch keine Bare-Metal-Knoten. Registrieren Sie einen mit openstack baremetal node create.',
  power: 'Strom',
  on: 'Ein',
  off: 'Aus',
  resourceClass: 'Ressourcenklasse',
  cpus: 'CPUs',
  manage: 'Verwalten',
  inspect: 'Inspizieren',
  abort: 'Abbrechen',
  provide: 'Leeren und bereitstellen',
  maintenance: 'Wartung',
  startMaintenance: 'Wartung beginnen',
  endMaintenance: 'Wartung beenden',
  erases: (node) =>
    `Die Bereinigung löscht alle Datenträger von ${node}. Danach ist der Knoten für Server verfügbar.`,
};
