FROM oven/bun:1-debian
LABEL gvfx.double=true
ENV NODE_ENV=production HOME=/tmp
WORKDIR /app
COPY server.js ./
COPY uvicorn /usr/local/bin/
USER 1000:1000
EXPOSE 9101
CMD ["uvicorn", "server:app", "--host", "0.0.0.0", "--port", "9101"]
