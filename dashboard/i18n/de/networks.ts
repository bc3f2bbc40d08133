/** German texts about networks. */
import type { PageWords } from '../en/pages.ts';

export const networks: PageWords['networks'] = {
  addresses: 'Subnetze',
  out: 'Externes Gateway',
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
  directions: { ingress: 'Eingehend', egress: 'Ausgehend' },
  shared: 'Geteilt',
  inUse: (name) =>
    `Das Netzwerk ${name} hat noch verwendete Ports. Trennen Sie zuerst die Server und löschen Sie die Ports.`,
  allocate: 'Floating IP belegen',
  noFloatingIps:
    'Noch keine Floating IPs. Belegen Sie eine, um einen Server von außen zu erreichen.',
  associated: 'Zugewiesen',
  unassociated: 'Nicht zugewiesen',
  associate: 'Zuweisen',
  disassociate: 'Trennen',
  disassociateWhy: 'Verbindungen zu dieser Adresse enden. Das Projekt behält die Adresse.',
  release: 'Freigeben',
  releaseWhy:
    'Die Adresse geht an den Pool zurück und kann an ein anderes Projekt vergeben werden.',
  fixedIp: 'Feste IP',
  securityGroup: 'Sicherheitsgruppe',
  createGroup: 'Sicherheitsgruppe erstellen',
  rules: 'Regeln',
  noRules: 'Diese Gruppe erlaubt keinen Verkehr. Fügen Sie eine Regel hinzu.',
  direction: 'Richtung',
  protocol: 'Protokoll',
  portRange: 'Portbereich',
  portsHint: 'Geben Sie einen Port wie 22 oder einen Bereich wie 8000-8080 ein.',
  remote: 'Gegenstelle',
  cidrHint: 'Geben Sie einen Bereich wie 203.0.113.0/24 ein, oder 0.0.0.0/0 für jede IPv4-Adresse.',
  gateway: 'Gateway',
  dns: 'DNS-Server',
  dnsHint: 'Durch Kommas getrennt. Leer lassen für die Vorgabe der Cloud.',
  ports: 'Ports',
};
