/** German texts about firewalls and intrusion detection. */
import type { PageWords } from '../en/pages.ts';

export const security: PageWords['security'] = {
  firewall: 'Firewall',
  detector: 'Detektor',
  mirror: 'Portspiegelung',
  inactive: 'Inaktiv',
  appliesTo: 'Gilt für',
  editPorts: 'Ports bearbeiten',
  createFirewall: 'Firewall erstellen',
  deleteFirewall: 'Die Ports werden dann nur noch von Sicherheitsgruppen gefiltert.',
  openPorts: 'Offene TCP-Ports',
  openPortsHint:
    'Übriger eingehender Verkehr wird verworfen, ausgehender erlaubt. Sicherheitsgruppen gelten weiterhin.',
  order: 'Die erste passende Regel entscheidet. Alles andere wird verworfen.',
  addRule: 'Regel hinzufügen',
  deleteRule:
    'Das betrifft auch offene Verbindungen und andere Firewalls mit derselben Richtlinie.',
  position: 'Position',
  action: 'Aktion',
  actions: { allow: 'Erlauben', deny: 'Verwerfen', reject: 'Abweisen' },
  any: 'Beliebig',
  port: (range) => `Port ${range}`,
  source: 'Quelle',
  destination: 'Ziel',
  createDetector: 'Detektor erstellen',
  noDetectors: 'Noch keine Detektoren. Ein Detektor prüft den Verkehr der Server auf Angriffe.',
  deleteDetector: 'Die Spiegelung endet. Die Warnungen bleiben nur im Ereignisprotokoll.',
  inspectedBy: 'Geprüft von',
  inspectedByHint:
    'Suricata der Cloud oder ein eigener Server, der eine Kopie des Verkehrs erhält.',
  alerts: 'Warnungen',
  noAlerts: 'Keine Warnungen.',
  signature: 'Signatur',
  severity: 'Schweregrad',
  severities: { high: 'Hoch', medium: 'Mittel', low: 'Niedrig' },
  server: 'Server',
  time: 'Zeit',
};
