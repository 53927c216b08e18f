// ESLint's recommended rules, for the JavaScript of the tests.
import { createRequire } from 'node:module';

const require = createRequire(new URL('../../clients/node/', import.meta.url));
const { browser, node } = require('globals');

export default [
	require('@eslint/js').configs.recommended,
	{ languageOptions: { globals: { ...node, ...browser } } },
];
