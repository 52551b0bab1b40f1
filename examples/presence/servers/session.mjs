/** Stands for your check of the session. It believes the parameter `user` of the URL, so do not use it in production. */
export const userOf = ({ url }) => Promise.resolve(new URL(url, 'http://localhost').searchParams.get('user'))
