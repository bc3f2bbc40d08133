import { w } from '../i18n/index.ts';
import { language, languages, setLanguage } from '../i18n/language.ts';

export const Languages = () => (
  <select
    class="languages"
    aria-label={w.language}
    value={language}
    onChange={(event) => setLanguage(event.currentTarget.value)}
  >
    {Object.entries(languages).map(([id, name]) => (
      <option key={id} value={id} lang={id}>
        {name}
      </option>
    ))}
  </select>
);
