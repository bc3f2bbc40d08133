/** German texts about volumes. */
import type { PageWords } from '../en/pages.ts';

export const volumes: PageWords['volumes'] = {
  none: 'Noch keine Datenträger. Erstellen Sie einen, um replizierten Blockspeicher zu erhalten.',
  empty: 'Noch keine Datenträger. Erstellen Sie einen und hängen Sie ihn an einen Server an.',
  grow: 'Erweitern',
  backUp: 'Sichern',
  copy: 'Klonen',
  copyOf: (name) => `${name} Kopie`,
  backupNeeded: 'Inkrementelle Sicherungen hängen von dieser ab',
  attachedTo: 'Angehängt an',
  encrypted: 'Verschlüsselt',
  bootable: 'Startfähig',
  source: 'Quelle',
  detach: 'Trennen',
  detachRunning: (server) =>
    `Der Server ${server} läuft und verliert diesen Datenträger sofort. Hängen Sie ihn dort zuerst aus, sonst gehen ungespeicherte Daten verloren.`,
  detachStopped: (server) =>
    `Der Server ${server} startet künftig ohne diesen Datenträger. Die Daten bleiben auf dem Volume.`,
  heldByDeleted:
    'Dieser Datenträger hängt an einem gelöschten, noch wiederherstellbaren Server. Löschen Sie den Server endgültig, um ihn zu trennen. Datenträger mit „Löschen bei Beendigung“ werden mitgelöscht.',
  defaultType: 'Standard',
  provisioned: 'Bereitgestellt',
  used: 'Belegt',
  stored: 'Gespeichert',
  storedWhy: 'Eigene Daten samt überschriebenen, je Replikat',
  snapshotSpace: 'Nur Snapshots',
  snapshotSpaceWhy: 'Überschriebene Daten, die Snapshots oder Klone halten',
  deletedParents: 'Gelöschte Quellen',
  deletedParentsWhy: (gibs) =>
    gibs === 0
      ? 'Für diesen Klon aufbewahrt, innerhalb seiner Größe'
      : `Für diesen Klon aufbewahrt; ${gibs} GiB zählen zusätzlich zum Kontingent`,
  mirrorLag: 'Rückstand des Spiegels',
  clients: 'Clients',
  connectedClients: 'Verbundene Clients',
  noClients: 'Kein Client ist verbunden.',
  holders: {
    title: 'Belegt von',
    connected: 'verbunden',
    unconnected: 'nicht verbunden',
    fenced: 'Hat das Volume verloren und kann nicht schreiben',
    release: 'Freigeben',
    releaseWarning:
      'Geben Sie das Volume nur frei, wenn die Clients ohne Verbindung beendet sind. Ein Gast, der noch läuft, könnte später neuere Daten überschreiben. Löschen Sie im Zweifel stattdessen seinen Export.',
  },
  clientKinds: { server: 'Server', nbd: 'NBD-Client', iscsi: 'iSCSI-Target' },
  connectedSince: (time) => `seit ${time}`,
  incomplete: 'Eine Maschine des Clusters antwortet nicht. Ihre Clients und deren I/O fehlen hier.',
  noIo: 'In diesem Zeitraum wurden keine Lese- oder Schreibzugriffe erfasst.',
  charts: { throughput: 'Durchsatz pro Sekunde', latency: 'Mittlere Latenz', flush: 'Flush' },
  deletingSeveral: {
    data: (size) => `Diese Volumes enthalten ${size} Daten, die mit ihnen gelöscht werden.`,
    unknownData: 'Diese Volumes können Daten enthalten, die mit ihnen gelöscht werden.',
    snapshots: (count) => `Ebenfalls gelöschte Snapshots: ${count}.`,
  },
  deleting: {
    data: (size) => `Dieser Datenträger enthält ${size} Daten, die mit ihm gelöscht werden.`,
    unknownData: 'Dieser Datenträger kann Daten enthalten, die mit ihm gelöscht werden.',
    snapshots: (count) =>
      count === 1
        ? 'Sein Snapshot wird ebenfalls gelöscht.'
        : `Seine ${count} Snapshots werden ebenfalls gelöscht.`,
  },
  points: {
    title: 'Wiederherstellungspunkte',
    hint: 'Ein Klon ist ein neuer Datenträger. Zurücksetzen geht nur bei gestopptem Server und beendeten Clients und lässt sich einen Tag lang rückgängig machen.',
    empty: 'Noch keine Wiederherstellungspunkte. Erstellen Sie einen Snapshot oder eine Sicherung.',
    kinds: { snapshot: 'Snapshot', scheduled: 'Geplanter Snapshot', backup: 'Sicherung' },
    now: 'Jetzt',
    anyTime: 'Jeder Zeitpunkt der Aufbewahrungsfrist lässt sich klonen',
    retention: 'Beginn der Aufbewahrungsfrist',
    cloneAt: 'Zeitpunkt klonen',
    revertAt: 'Auf Zeitpunkt zurücksetzen',
    revertWhy:
      'Clients müssen getrennt sein; Exporte und Snapshots bleiben. Der jetzige Stand bleibt einen Tag lang erhalten, unter Wiederherstellungspunkte auf der Seite des Datenträgers.',
    between: (time) => `Zwischen ${time} und jetzt, in Ihrer Zeitzone.`,
    reverting: (name, time) => `${name} wird auf den Stand vom ${time} zurückgesetzt.`,
    revertingServer: (name, time) =>
      `Der Startdatenträger von ${name} wird auf den Stand vom ${time} zurückgesetzt. Ein laufender Server wird ausgeschaltet und neu gestartet.`,
    serverKeeps:
      'Seine übrigen und angehängten Datenträger behalten ihre jetzigen Daten. Adressen und Größe bleiben ebenfalls.',
    serverUndo:
      'Der jetzige Startdatenträger bleibt einen Tag lang erhalten, unter Snapshots auf dieser Seite.',
    beforeRevert: 'Vor dem Zurücksetzen',
    keptUntil: (time) => `Aufbewahrt bis ${time}`,
    undo: 'Zurücksetzen aufheben',
  },
  schedule: {
    title: 'Snapshot-Zeitplan',
    hint: 'Geben Sie an, wie viele Snapshots je Zeitraum bleiben, oder 0 für keine. Der Zeitplan löscht nur seine eigenen; umbenannte bleiben erhalten.',
    none: 'Es sind keine Snapshots geplant.',
    periods: {
      minutely: 'Minütlich',
      hourly: 'Stündlich',
      daily: 'Täglich',
      weekly: 'Wöchentlich',
      monthly: 'Monatlich',
    },
    periodHints: {
      minutely: 'Jede Minute.',
      hourly: 'Zur vollen Stunde.',
      daily: 'Um 00:00 UTC.',
      weekly: 'Montags um 00:00 UTC.',
      monthly: 'Am Monatsersten um 00:00 UTC.',
    },
    next: (time) => `Nächster Snapshot: ${time}`,
    missed: (time) =>
      `Der Snapshot vom ${time} fehlt und wird erneut versucht. Die früheren bleiben.`,
    quota: (count, gibs) =>
      `Aufbewahrte Snapshots: bis zu ${count}. Was sie speichern, zählt zum Kontingent, höchstens ${gibs} GiB.`,
    ends: 'Es entstehen keine weiteren Snapshots. Die vorhandenen bleiben.',
  },
  exports: {
    title: 'Exporte',
    create: 'Exportieren',
    hint: 'Über einen Export nutzt ein Host außerhalb dieser Cloud den Datenträger. Geben Sie jedem Host einen eigenen.',
    empty:
      'Keine Exporte. Exportieren Sie den Datenträger, um ihn mit libvirt, QEMU oder einem NBD- oder iSCSI-Client zu nutzen.',
    badName:
      'Wählen Sie einen Namen, den kein anderer Export dieses Datenträgers hat: bis zu 64 Zeichen aus a–z, 0–9, - und _.',
    protocol: 'Protokoll',
    protocols: {
      nbd: 'libvirt, QEMU, Linux',
      tls: 'Dasselbe, verschlüsselt',
      iscsi: 'Windows, VMware, andere',
    },
    content: 'Inhalt',
    contentHint:
      'Ein Snapshot wird schreibgeschützt exportiert und lässt sich so lange nicht löschen.',
    volumeItself: 'Der Datenträger selbst',
    access: 'Zugriff',
    readOnly: 'Nur lesen',
    readWrite: 'Lesen und schreiben',
    states: { active: 'Aktiv', attaching: 'Wird erstellt', detaching: 'Wird entfernt' },
    remove: 'Entfernen',
    removeNamed: (name) => `Export ${name} entfernen`,
    removeWhy:
      'Seine Clients werden sofort getrennt, und seine Zugangsdaten werden ungültig. Hängen Sie den Datenträger zuvor auf dem Host aus. Die Daten bleiben erhalten.',
    connectTo: (name) => `Mit Export ${name} verbinden`,
    secret:
      'Diese Texte enthalten die Zugangsdaten. Wer sie hat, kann auf den Datenträger zugreifen.',
    snippets: {
      libvirt_setup: 'Führen Sie zuerst dies als root auf dem Host aus:',
      libvirt: 'Fügen Sie diese Platte den Geräten der Domain hinzu:',
      libvirt_commandline:
        'Vor libvirt 9.2 verbindet sich diese Platte nicht neu. Fügen Sie der Domain stattdessen dies hinzu:',
      qemu_setup: 'Führen Sie zuerst dies auf dem Host aus:',
      qemu: 'Ergänzen Sie den QEMU-Befehl um diese Optionen:',
      nbd_client: 'Führen Sie dies als root auf dem Host aus:',
      iscsiadm: 'Führen Sie dies als root auf dem Host aus:',
      uri: 'Für qemu-img und andere Programme, die eine URI annehmen:',
    },
  },
};
