/** German texts about VPNs. */
import type { PageWords } from '../en/pages.ts';

export const vpn: PageWords['vpn'] = {
  sites: 'Standortverbindungen',
  services: 'IPsec-Gateways',
  users: 'Remote-Benutzer',
  connect: 'Standort verbinden',
  addUser: 'Remote-Benutzer hinzufügen',
  noSites: 'Noch keine Standorte. Verbinden Sie ein Büro oder eine andere Cloud per IPsec.',
  noUsers: 'Noch keine Remote-Benutzer. Jeder erhält eine WireGuard-Konfigurationsdatei.',
  router: 'Router',
  routerHint: 'Er braucht ein externes Gateway. Das VPN erreicht seine IPv4-Subnetze.',
  peerAddress: 'Adresse der Gegenstelle',
  peerId: 'ID der Gegenstelle',
  peerIdHint: 'Leer lassen, um ihre Adresse zu verwenden.',
  peerCidrs: 'Subnetze der Gegenstelle',
  psk: 'Pre-shared Key',
  suite:
    'Konfigurieren Sie die Gegenstelle mit diesem Schlüssel, IKEv2, AES-256, SHA-256 und DH-Gruppe 14.',
  fileHint:
    'Die Konfigurationsdatei wird nur einmal heruntergeladen, da ihr privater Schlüssel nicht gespeichert wird.',
  deleteSite: 'Der Verkehr mit diesem Standort endet.',
  deleteUser: 'Der Benutzer wird getrennt, und die Konfigurationsdatei wird ungültig.',
  connected: 'Verbunden',
  active: 'Aktiv',
  down: 'Getrennt',
  error: 'Fehler',
  pending: 'Ausstehend',
};
