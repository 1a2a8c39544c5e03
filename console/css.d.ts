/** Lets a view import its style sheet. The bundler joins all of them. */
declare module "*.css";
