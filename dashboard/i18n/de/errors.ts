/** German texts of errors. */
import type { Words } from '../en/main.ts';

export const errors: Words['errors'] = {
  refused: 'Die Anfrage wurde abgelehnt.',
  failed:
    'Die Anfrage ist fehlgeschlagen. Versuchen Sie es erneut oder nennen Sie einem Administrator die Anfrage-ID.',
  reported: (quote) => `Der Dienst meldet: ${quote}`,
  empty: 'Geben Sie einen Wert ein, der nicht leer ist.',
  overQuota: (quota, used, limit, more) =>
    `Das Kontingent des Projekts für ${quota} beträgt ${limit}. Belegt: ${used}, zusätzlich nötig: ${more}. Löschen Sie, was Sie nicht mehr brauchen, oder bitten Sie einen Administrator, das Kontingent zu erhöhen.`,
  routerOverlap: (cidr, other) =>
    `Der Bereich ${cidr} überschneidet sich mit ${other}, mit dem der Router bereits verbunden ist. Wählen Sie einen anderen Bereich.`,
  statuses: {
    '403': 'Der Zugriff wird verweigert.',
    '404': 'Die Ressource wurde nicht gefunden.',
    '503': 'Der Dienst ist nicht verfügbar. Versuchen Sie es gleich erneut.',
  },
  codes: {
    'forbidden-action':
      'Ihre Rolle in diesem Projekt erlaubt das nicht. Wenden Sie sich an einen Administrator.',
    unauthorized: 'Ihre Sitzung ist beendet. Melden Sie sich erneut an.',
    'rate-limited':
      'Sie haben zu viele Anfragen gesendet. Warten Sie kurz und versuchen Sie es erneut.',
    'not-found': 'Die Ressource existiert nicht mehr. Laden Sie die Seite neu.',
    duplicate: 'Dieser Name ist bereits vergeben. Wählen Sie einen anderen Namen.',
    'value-invalid': 'Dieser Wert ist ungültig. Prüfen Sie sein Format.',
    locked:
      'Der Server ist gesperrt. Bitten Sie die Person, die ihn gesperrt hat, ihn zu entsperren.',
    'wrong-state':
      'Der aktuelle Zustand des Servers erlaubt dies nicht. Prüfen Sie seinen Status und versuchen Sie es erneut.',
    'volume-has-client':
      'Das Volume wird von einem NBD- oder iSCSI-Client verwendet. Beenden Sie diesen Client. Ist er beendet, geben Sie das Volume auf seiner Seite frei.',
    'volume-has-server':
      'Der Server des Volumes ist nicht heruntergefahren. Fahren Sie ihn herunter oder trennen Sie das Volume.',
    'volume-has-attachment':
      'Das Volume ist an einen Host angeschlossen, der schreiben könnte. Beenden Sie dessen Client und trennen Sie das Volume.',
    'has-snapshots':
      'Die Snapshots des Volumes gingen mit seinem Inhalt verloren. Löschen Sie sie zuerst auf der Seite des Volumes.',
    'has-undo-points':
      'Die Rückkehrpunkte des Volumes gingen mit seinem Inhalt verloren. Löschen Sie sie zuerst auf der Seite des Volumes.',
    'undo-points-full':
      'Für einen weiteren Rückkehrpunkt ist kein Platz. Löschen Sie einen oder warten Sie, bis der älteste abläuft.',
    'no-history':
      'Das Volume hat für diesen Zeitpunkt keinen Verlauf. Wählen Sie einen Zeitpunkt innerhalb der Aufbewahrung.',
    'subnet-too-small':
      'Dieser Adressbereich ist zu klein. Verwenden Sie eine Präfixlänge von höchstens 30.',
    'subnet-overlaps':
      'Dieser Adressbereich überschneidet sich mit einem anderen Subnetz des Netzwerks. Wählen Sie einen anderen Bereich.',
    'subnet-without-gateway':
      'Das Subnetz hat keine Gateway-Adresse, die ein Router braucht. Weisen Sie ihm zuerst eine zu.',
    'router-connected': 'Der Router ist bereits mit diesem Netzwerk verbunden.',
    'network-in-use': 'Das Netzwerk hat noch Server oder andere Ports. Trennen Sie diese zuerst.',
    'subnet-in-use':
      'Server oder andere Ports haben Adressen dieses Subnetzes. Trennen Sie diese zuerst.',
    'router-interface-in-use-by-floating-ip':
      'Floating IPs hängen von dieser Verbindung ab. Lösen Sie diese zuerst.',
    'external-gateway-for-floating-ip-not-found':
      'Das Netzwerk des Servers hat keinen Router zum öffentlichen Netzwerk. Verbinden Sie es zuerst mit einem.',
    'security-group-in-use':
      'Server oder andere Ports verwenden diese Sicherheitsgruppe. Entfernen Sie sie dort zuerst.',
    'security-group-rule-exists': 'Die Sicherheitsgruppe hat diese Regel bereits.',
    'security-group-invalid-port-range':
      'Der erste Port ist höher als der letzte. Geben Sie einen Bereich wie 8000-8080 ein.',
    'security-group-invalid-port-value': 'Geben Sie Ports von 1 bis 65535 ein.',
    NoSuchBucket: 'Der Bucket existiert nicht. Er wurde möglicherweise gelöscht.',
    NoSuchKey: 'Das Objekt existiert nicht. Es wurde möglicherweise gelöscht.',
  },
  keywords: {
    minLength: (n) => `Geben Sie mindestens ${n} Zeichen ein.`,
    maxLength: (n) => `Geben Sie höchstens ${n} Zeichen ein.`,
    minimum: (n) => `Geben Sie mindestens ${n} ein.`,
    maximum: (n) => `Geben Sie höchstens ${n} ein.`,
  },
  quotas: {
    instances: 'Server',
    cores: 'vCPUs',
    ram: 'Arbeitsspeicher',
    key_pairs: 'Schlüsselpaare',
    volumes: 'Volumes',
    gigabytes: 'Volume-Speicher',
    snapshots: 'Snapshots',
    backups: 'Backups',
    backup_gigabytes: 'Backup-Speicher',
    network: 'Netzwerke',
    subnet: 'Subnetze',
    router: 'Router',
    port: 'Ports',
    floatingip: 'Floating IPs',
    security_group: 'Sicherheitsgruppen',
    security_group_rule: 'Sicherheitsgruppenregeln',
  },
};
