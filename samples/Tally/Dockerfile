ARG RUNTIME
FROM $RUNTIME
COPY . /app
WORKDIR /app
ENV PATH=/app/tools:$PATH
ENTRYPOINT ["dotnet", "Tally.dll"]
