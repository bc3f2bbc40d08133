/** What is said about secrets, in German. */
import type { PageWords } from '../en/pages.ts';

export const secrets: PageWords['secrets'] = {
  title: 'Geheimnisse',
  empty:
    'In diesem Projekt gibt es noch keine Geheimnisse. Passwörter, Schlüssel und Zertifikate liegen hier versiegelt.',
  name: 'Name',
  kind: 'Art',
  stored: 'Abgelegt',
  ends: 'Endet',
  inUse: 'in Gebrauch',
  neededBy: 'Gebraucht von',
  delete: (name) => `${name} löschen`,
  notThere:
    'In diesem Projekt gibt es kein solches Geheimnis. Vielleicht ist es abgelaufen oder wurde gelöscht.',
  show: 'Inhalt zeigen',
  inBase64: 'Das ist kein Text und steht deshalb in Base64 da.',
  text: 'Geheimnis',
  textHint: 'Es lässt sich später nicht ändern, nur durch ein neues ersetzen.',
  endsOn: 'Verschwindet von selbst am (darf leer sein)',
  store: 'Geheimnis ablegen',
  kinds: {
    passphrase: 'Passwort',
    private: 'privater Schlüssel',
    public: 'öffentlicher Schlüssel',
    certificate: 'Zertifikat',
    symmetric: 'Schlüssel',
    opaque: 'anderes',
  },
};
