FROM oven/bun:1-debian
LABEL gvfx.double=true
ENV HOME=/tmp
WORKDIR /app
COPY server.js ./
USER 1000:1000
# 8080 is the exchange double, 8081 the alert receiver double.
EXPOSE 8080 8081
CMD ["bun", "run", "server.js"]
