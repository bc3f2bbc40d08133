/** German texts about shared folders. */
import type { PageWords } from '../en/pages.ts';

export const shares: PageWords['shares'] = {
  empty:
    'Noch keine Freigaben. Eine Freigabe ist ein Ordner, den viele Rechner zugleich über SMB und NFS nutzen.',
  snapshots: 'Snapshots und Backups',
  deleteWhy:
    'Ihre Clients werden getrennt. Sie lässt sich aus den gelöschten Datenträgern wiederherstellen, bis sie dort abläuft.',
  smbHint:
    'Bei SMB ist der Benutzername ein Zugriffsschlüssel dieses Projekts und das Passwort sein geheimer Schlüssel.',
  closed: 'SMB und NFS sind ausgeschaltet. Bearbeiten Sie die Freigabe, um eines einzuschalten.',
  nameHint: 'Kleinbuchstaben, Ziffern und Bindestriche, eindeutig in der Cloud.',
  sizeHint: 'Eine Freigabe kann später wachsen, aber nicht schrumpfen.',
  smb: 'SMB für die Zugriffsschlüssel dieses Projekts anbieten',
  networks: 'Netzwerke für NFS (optional)',
  networksHint:
    'Zum Beispiel 192.168.1.0/24. Jeder Rechner dort kann ohne Anmeldung alle Dateien ändern.',
  encrypt: 'Ihren Datenträger verschlüsseln',
  nfsFor: (networks) => `Über NFS, aus ${networks}:`,
  states: {
    available: 'Verfügbar',
    starting: 'Startet',
    unavailable: 'Nicht verfügbar',
    deleting: 'Wird gelöscht',
  },
};
