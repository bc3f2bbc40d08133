/** German texts of replication and joined regions. */
import type { PageWords } from '../en/pages.ts';

export const replication: PageWords['replication'] = {
  regions: 'Regionen',
  joinedRegions: 'Verbundene Regionen',
  furthestBehind: 'Größter Rückstand',
  tooFewCopies: {
    bucket: 'Buckets mit weniger Kopien als angefordert',
    volume: 'Datenträger mit weniger Kopien als angefordert',
  },
  askedFor: { bucket: 'Speicherrichtlinie', volume: 'Typ' },
  missingIn: 'Fehlt in',
  anyRegion: 'Beliebige andere Region',
  noCopy: 'Keine Kopie',
  copying: 'Wird kopiert',
  segmentsOf: (bucket) => `Enthält Segmente oder Versionen von ${bucket}.`,
  lostCopies: (names) =>
    `Dieser Bucket hat seine Kopie in ${names} verloren. Ein Betreiber kann sie in einer anderen Region wiederherstellen.`,
  lag: 'Rückstand',
  lagUnknown: 'Unbekannt',
  lagHint:
    'Jeder Schreibvorgang auf replizierte Daten, der älter als der Rückstand ist, hat die andere Region erreicht.',
  pendingObjects: 'Ausstehende Objekte',
  pendingData: 'Ausstehende Daten',
  roundTrip: 'Umlaufzeit',
  role: 'Rolle',
  identityHome: 'Heimat der Identitäten',
  roles: { home: 'Heimat', copy: 'Kopie', leaving: 'Wird entfernt' },
  states: {
    local: 'Diese Region',
    connected: 'Verbunden',
    unreachable: 'Nicht erreichbar',
    failing: 'Gestört',
  },
  askOperator: 'Ein Administrator kann die Ursache sehen.',
  asynchronous: (policy) => `Asynchroner Bucket mit der Speicherrichtlinie ${policy}.`,
  inRegions: (names) => `repliziert in ${names}`,
  onlyHere:
    'Dieser Bucket liegt nur in dieser Region. Ein Betreiber kann Kopien in anderen hinzufügen.',
  rules: 'Replikationsregeln',
  noRules:
    'Keine Replikationsregeln. Fügen Sie eine hinzu, um Objekte in einen anderen Bucket zu kopieren, hier oder in einem anderen S3-Speicher.',
  priority: 'Priorität',
  destination: 'Ziel',
  options: 'Optionen',
  ruleOptions: {
    ExistingObjectReplication: 'Vorhandene Objekte replizieren',
    DeleteMarkerReplication: 'Löschmarkierungen replizieren',
    SseKmsEncryptedObjects: 'KMS-verschlüsselte Objekte replizieren',
  },
  noBacklog: 'Kein Rückstand',
  waiting: (objects) => `Noch nicht repliziert: ${objects}.`,
  scanning: 'Zu replizierende Objekte werden gesucht.',
  checkDestination: 'Prüfen Sie, ob das Ziel existiert, versioniert ist und Replikation erlaubt.',
  chooseBucket: 'Bucket wählen',
  elsewhere: 'Anderes Projekt oder anderer S3-Speicher',
  arnHint: 'Für einen vom Betreiber eingerichteten Speicher: arn:aws:s3:TARGET::BUCKET',
  account: 'Projekt-ID, für einen Bucket eines anderen Projekts',
  versioningBoth:
    'Dies aktiviert die Versionierung beider Buckets. KMS-verschlüsselte Objekte benötigen eine Regel in XML.',
  versioningSource:
    'Dies aktiviert die Versionierung dieses Buckets; das Ziel benötigt sie auch. KMS-verschlüsselte Objekte benötigen eine Regel in XML.',
  oldSchema:
    'Die vorhandenen Regeln nutzen das ältere Schema ohne Filter. Fügen Sie die Regel im XML-Editor hinzu.',
  containerSync: 'Container-Synchronisierung',
  objectStates: {
    PENDING: 'Ausstehend',
    COMPLETED: 'Abgeschlossen',
    FAILED: 'Fehlgeschlagen',
    REPLICA: 'Replikat',
  },
  mirrorStates: {
    enabling: 'Erste Kopie: noch nicht geschützt',
    enabled: 'Gespiegelt',
    'failing-over': 'Failover läuft',
    'failed-over': 'Failover erfolgt',
    error: 'Aktualisierungen schlagen fehl',
    'failover-error': 'Failover fehlgeschlagen',
    disabled: 'Deaktiviert',
  },
  isPrimary:
    'Dies ist der primäre Datenträger. Ein erzwungener Failover verliert Schreibvorgänge, die jünger als der Rückstand sind.',
  isMirror:
    'Dies ist der Spiegel eines Datenträgers in einer anderen Region. Er ist erst nach einem Failover nutzbar.',
};
