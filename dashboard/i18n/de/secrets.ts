/** German texts about secrets. */
import type { PageWords } from '../en/pages.ts';

export const secrets: PageWords['secrets'] = {
  empty:
    'Noch keine Geheimnisse. Speichern Sie hier Passwörter, Schlüssel und Zertifikate verschlüsselt.',
  ends: 'Läuft ab',
  neededBy: 'Verwendet von',
  notThere:
    'In diesem Projekt gibt es kein solches Geheimnis. Vielleicht ist es abgelaufen oder wurde gelöscht.',
  show: 'Inhalt zeigen',
  inBase64: 'Der Inhalt ist binär und wird in Base64 angezeigt.',
  text: 'Inhalt',
  textHint: 'Es lässt sich später nicht ändern, nur durch ein neues ersetzen.',
  endsOn: 'Ablaufdatum (optional)',
  kinds: {
    passphrase: 'Passphrase',
    private: 'privater Schlüssel',
    public: 'öffentlicher Schlüssel',
    certificate: 'Zertifikat',
    symmetric: 'symmetrischer Schlüssel',
    opaque: 'anderes',
  },
};
